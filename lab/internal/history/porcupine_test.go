package history

import (
	"flag"
	"maps"
	"math"
	"testing"

	"github.com/anishathalye/porcupine"
)

var seeds = flag.Uint64("seeds", 60, "how many random histories to judge under each protection")

// A change is a read-modify-write as one porcupine operation. It may take effect at any time
// between the read request and the write response.
type change struct {
	holder string
	key    string // the first that it changes
}

// register is a storage that a change turns into its next state.
var register = porcupine.Model{
	Init: func() any { return map[string]string{"counter": "0", "list": "", "a": "50", "b": "50"} },
	Step: func(state, input, output any) (bool, any) {
		next := maps.Clone(state.(map[string]string))
		in := input.(change)
		read := []Value{{Key: in.key, Is: next[in.key]}}
		if in.key == "a" {
			read = append(read, Value{Key: "b", Is: next["b"]})
		}
		for _, v := range changed(read, in.holder) {
			next[v.Key] = v.Is
		}
		for _, v := range output.([]Value) {
			if next[v.Key] != v.Is {
				return false, state
			}
		}
		return true, next
	},
	Equal: func(a, b any) bool { return maps.Equal(a.(map[string]string), b.(map[string]string)) },
}

// operations converts the workers' events, ignoring the journal, to porcupine operations.
func operations(h History, key string) (ops []porcupine.Operation) {
	read := map[string]Event{} // the last call of each worker
	request := map[string]Event{}
	for _, e := range h {
		switch {
		case e.Kind == Read:
			read[e.Process] = e
		case e.Kind == Write && e.Values[0].Key == key:
			request[e.Call] = e
		case (e.Kind == Done || e.Kind == Unknown) && request[e.Call].Kind == Write:
			w := request[e.Call]
			op := porcupine.Operation{Input: change{w.Holder, key}, Call: int64(read[w.Process].At), Output: w.Values, Return: int64(e.At)}
			if e.Kind == Unknown { // whenever it happened, or never: nothing follows from it
				op.Output, op.Return = []Value(nil), math.MaxInt64
			}
			ops = append(ops, op)
		}
	}
	return ops
}

// verdict returns the finding for one guarantee.
func verdict(t *testing.T, findings []Finding, guarantee string) Finding {
	t.Helper()
	for _, f := range findings {
		if f.Guarantee == guarantee {
			return f
		}
	}
	t.Fatalf("no finding for %s", guarantee)
	return Finding{}
}

// only keeps what was read and written of one key.
func only(h History, key string) (part History) {
	calls := map[string]bool{}
	for _, e := range h {
		if e.Call != "" && len(e.Values) > 0 && e.Values[0].Key == key {
			calls[e.Call] = true
		}
	}
	for _, e := range h {
		if e.Call == "" || calls[e.Call] || e.Kind == Acquire || e.Kind == Grant {
			part = append(part, e)
		}
	}
	return part
}

// Porcupine is an independent oracle: a history is linearizable exactly if no update was lost.
func TestCheckerAgreesWithPorcupine(t *testing.T) {
	judged := map[string]int{}
	for seed := range *seeds {
		for _, rules := range []protection{nothing, compare, sealing} {
			m := simulate(seed, rules, seed%2 == 1, 12)
			for _, key := range []string{"counter", "list", "a"} {
				found := verdict(t, Check(only(m.h, key)), "NoLostUpdate")
				linear := porcupine.CheckOperations(register, operations(m.h, key))
				judged[string(found.Verdict)]++
				// Lost responses, or transfers that cancel out, can hide a lost update from porcupine.
				excused := m.unanswered > 0 || key == "a"
				if linear && found.Verdict == Violated && !excused || !linear && found.Verdict != Violated {
					t.Errorf("seed %d, protection %d, %s: porcupine says linearizable %v, the checker %s: %+v", seed, rules, key, linear, found.Verdict, found.Violations)
				}
			}
		}
	}
	t.Log(judged)
	if judged[string(Holds)] < 30 || judged[string(Violated)] < 30 {
		t.Errorf("these histories say too little: %v", judged)
	}
}

func TestCheckerAgreesWithModel(t *testing.T) {
	phantoms, found := 0, 0
	for seed := range *seeds {
		for _, rules := range []protection{nothing, compare, sealing} {
			m := simulate(seed, rules, seed%2 == 1, 12)
			findings := Check(m.h)
			n := len(verdict(t, findings, "StorageDecides").Violations)
			if n > m.phantoms {
				t.Errorf("seed %d, protection %d: %d phantom writes, and the checker finds %d", seed, rules, m.phantoms, n)
			}
			phantoms, found = phantoms+m.phantoms, found+n
			if rules != sealing {
				continue
			}
			for _, f := range findings {
				if f.Verdict == Violated {
					t.Errorf("seed %d: %s is violated although the storage was sealed: %+v", seed, f.Guarantee, f.Violations[0])
				}
			}
		}
	}
	t.Logf("%d phantom writes, %d found", phantoms, found)
	if phantoms < 100 || found < phantoms*3/4 {
		t.Errorf("of %d phantom writes the checker finds %d", phantoms, found)
	}
}
