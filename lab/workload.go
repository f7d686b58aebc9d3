package lab

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/lab/internal/history"
)

// Workload is what the workers do while they hold the lock. Each reads first, and writes
// what it computes from that.
type Workload string

// The workloads.
const (
	Counter   Workload = "counter"   // adds one
	Transfers Workload = "transfers" // moves an amount from one of four accounts to another
	List      Workload = "list"      // appends to a list, of which the newest elements are kept
)

// account is that of the scripted rounds: each worker adds an amount of its own.
const account Workload = "account"

// Workloads lists those that can be chosen.
var Workloads = []Workload{Counter, Transfers, List}

const (
	accounts = 4
	listKept = 8 // elements
)

// begin is what the storage has at first.
func (w Workload) begin() []history.Value {
	switch w {
	case Transfers:
		var all []history.Value
		for n := range accounts {
			all = append(all, history.Value{Key: fmt.Sprint("account ", n+1), Is: "1000"})
		}
		return all
	case List:
		return []history.Value{{Key: "list", Is: "0:"}}
	case account:
		return []history.Value{{Key: "balance", Is: "1000"}}
	}
	return []history.Value{{Key: "counter", Is: "0"}}
}

// next is what the worker writes after it has read that. amount is what it adds, element
// what it appends.
func (w Workload) next(r *rand.Rand, read []history.Value, amount int, element string) ([]history.Value, error) {
	if len(read) != len(w.begin()) {
		return nil, fmt.Errorf("the storage has %d entries; want %d", len(read), len(w.begin()))
	}
	switch w {
	case Transfers:
		from := r.IntN(accounts)
		to := (from + 1 + r.IntN(accounts-1)) % accounts
		amount := 1 + r.IntN(100)
		first, err := plus(read[min(from, to)], map[bool]int{true: -amount, false: amount}[from < to])
		if err != nil {
			return nil, err
		}
		// In the order of the keys: two transactions never wait for each other.
		second, err := plus(read[max(from, to)], map[bool]int{true: amount, false: -amount}[from < to])
		return []history.Value{first, second}, err
	case List:
		count, kept, _ := strings.Cut(read[0].Is, ":")
		n, err := strconv.Atoi(count)
		elements := append(strings.Fields(kept), element)
		elements = elements[max(0, len(elements)-listKept):]
		return []history.Value{{Key: read[0].Key, Was: read[0].Is, Is: fmt.Sprintf("%d: %s", n+1, strings.Join(elements, " "))}}, err
	}
	next, err := plus(read[0], amount)
	return []history.Value{next}, err
}

func plus(v history.Value, amount int) (history.Value, error) {
	n, err := strconv.Atoi(v.Is)
	return history.Value{Key: v.Key, Was: v.Is, Is: strconv.Itoa(n + amount)}, err
}
