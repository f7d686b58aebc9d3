package worker

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/lab/internal/history"
)

// A Workload is the read-modify-write that workers perform under the lock.
type Workload string

// The workloads.
const (
	Counter   Workload = "counter"
	Transfers Workload = "transfers"
	List      Workload = "list"
	Deposits  Workload = "deposits" // worker 1 adds 100 to a balance and worker 2 adds 25
)

const (
	accounts   = 4 // of Transfers
	listLength = 8 // List keeps only the newest elements
)

// Initial returns the entries that storage starts with.
func (w Workload) Initial() []history.Value {
	switch w {
	case Transfers:
		var values []history.Value
		for n := range accounts {
			values = append(values, history.Value{Key: fmt.Sprint("account ", n+1), Is: "1000"})
		}
		return values
	case List:
		return []history.Value{{Key: "list", Is: "0:"}}
	case Deposits:
		return []history.Value{{Key: "balance", Is: "1000"}}
	}
	return []history.Value{{Key: "counter", Is: "0"}}
}

// nextValues computes the values to write from those last read.
func (w *worker) nextValues() ([]history.Value, error) {
	if want := len(w.Workload.Initial()); len(w.values) != want {
		return nil, fmt.Errorf("storage has %d entries, want %d", len(w.values), want)
	}
	amount := 1
	switch w.Workload {
	case Transfers:
		return transfer(w.random, w.values)
	case List:
		return appendElement(w.values[0], fmt.Sprintf("%d.%d", w.Number, w.calls.Load()))
	case Deposits:
		amount = map[int]int{1: 100, 2: 25}[w.Number]
	}
	next, err := add(w.values[0], amount)
	return []history.Value{next}, err
}

func transfer(r *rand.Rand, balances []history.Value) ([]history.Value, error) {
	from := r.IntN(accounts)
	to := (from + 1 + r.IntN(accounts-1)) % accounts
	amount := 1 + r.IntN(100)
	debit, debitErr := add(balances[from], -amount)
	credit, creditErr := add(balances[to], amount)
	values := []history.Value{debit, credit}
	if to < from {
		slices.Reverse(values) // updating in key order avoids deadlocks
	}
	return values, errors.Join(debitErr, creditErr)
}

// appendElement appends to a list stored as "total: element element ...".
func appendElement(list history.Value, element string) ([]history.Value, error) {
	total, rest, _ := strings.Cut(list.Is, ":")
	n, err := strconv.Atoi(total)
	elements := append(strings.Fields(rest), element)
	elements = elements[max(0, len(elements)-listLength):]
	next := fmt.Sprintf("%d: %s", n+1, strings.Join(elements, " "))
	return []history.Value{{Key: list.Key, Was: list.Is, Is: next}}, err
}

func add(v history.Value, amount int) (history.Value, error) {
	n, err := strconv.Atoi(v.Is)
	return history.Value{Key: v.Key, Was: v.Is, Is: strconv.Itoa(n + amount)}, err
}
