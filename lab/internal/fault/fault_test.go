package fault

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestRoundTrip(t *testing.T) {
	for text, want := range map[string]Fault{
		"pause worker 2 for 4s":                  {Kind: Pause, Target: Worker, Worker: 2, For: 4 * time.Second},
		"pause storage":                          {Kind: Pause, Target: Storage},
		"kill coordinator":                       {Kind: Kill, Target: Coordinator},
		"kill worker 3":                          {Kind: Kill, Target: Worker, Worker: 3},
		"partition worker 1 from coordinator":    {Kind: Partition, Target: Coordinator, Worker: 1},
		"partition worker 1 from storage for 1m": {Kind: Partition, Target: Storage, Worker: 1, For: time.Minute},
		"hole":                                   {Kind: Hole, Target: Coordinator},
		"lose answers between worker 2 and storage for 1.5s": {Kind: DropResponses, Target: Storage, Worker: 2, For: 1500 * time.Millisecond},
		"reset between workers and storage":                  {Kind: Reset, Target: Storage},
		"delay 200ms":                                        {Kind: Delay, Target: Coordinator, By: 200 * time.Millisecond},
		"skew coordinator +1m":                               {Kind: Skew, Target: Coordinator, By: time.Minute},
		"skew coordinator -2h":                               {Kind: Skew, Target: Coordinator, By: -2 * time.Hour},
		"failover losing writes":                             {Kind: Failover, Target: Coordinator},
		"flush":                                              {Kind: Flush, Target: Coordinator},
		"evict":                                              {Kind: Evict, Target: Coordinator},
		"restart empty":                                      {Kind: RestartEmpty, Target: Coordinator},
	} {
		p, err := Parse(text)
		if err != nil || !reflect.DeepEqual(p, Plan{{want}}) {
			t.Errorf("%s: %+v %v; want %+v", text, p, err, want)
		}
		if got := want.String(); got != text {
			t.Errorf("%+v prints itself as %q; want %q", want, got, text)
		}
	}
	p, err := Parse(" Pause worker 1 ,flush;\n skew +60s;")
	if got := p.String(); err != nil || got != "pause worker 1, flush; skew coordinator +1m" {
		t.Errorf("%q %v", got, err)
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                            "no fault",
		" ; ":                         "no fault",
		"flush,":                      "unknown fault",
		"puase worker 1":              `"puase worker 1": unknown fault; use one of pause, kill`,
		"pause":                       "use pause worker 1, coordinator or storage",
		"pause worker":                "use pause worker 1",
		"pause worker 0":              "use pause worker 1",
		"kill lab":                    "use kill worker 1",
		"partition worker 1":          "use partition worker 1 from coordinator",
		"partition worker 1 from lab": "use partition worker 1 from coordinator",
		"delay":                       "use delay 200ms",
		"delay -3s":                   "use delay 200ms",
		"skew coordinator":            "use skew coordinator +60s",
		"flush for 3s":                "instantaneous",
		"kill worker 1 for 3s":        "instantaneous",
		"pause worker 1 for ever":     `"ever" is not a duration`,
		"pause worker 1 at once":      `unexpected "at once"; use pause worker 1`,
		"hole between coordinator":    "use between worker 1 and coordinator",
		"flush between workers and":   "unexpected",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(strings.ToLower(err.Error()), strings.ToLower(want)) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func TestRandomPlans(t *testing.T) {
	plan := func(seed uint64, allowed func(Fault) bool) string {
		return Random(rand.New(rand.NewPCG(seed, 0)), 20, 3, allowed).String()
	}
	all := func(Fault) bool { return true }
	if first := plan(1, all); plan(1, all) != first || plan(2, all) == first {
		t.Error("the seed does not decide")
	}
	seen := map[Kind]bool{}
	for seed := range uint64(50) {
		p, err := Parse(plan(seed, all))
		if err != nil || p.String() != plan(seed, all) {
			t.Fatalf("%s: %v", plan(seed, all), err)
		}
		for _, s := range p {
			for _, f := range s {
				seen[f.Kind] = true
			}
			if len(s) == 2 && s[0].Worker > 0 && s[1].Worker > 0 {
				t.Errorf("%v is about two workers, of whom one has the lock", s)
			}
		}
		few, _ := Parse(plan(seed, func(f Fault) bool { return f.Kind == Pause }))
		for _, s := range few {
			if s[0].Kind != Pause || len(s) > 1 {
				t.Errorf("%v was not allowed", s)
			}
		}
	}
	if len(seen) != len(kinds) {
		t.Errorf("only %v", seen)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("pause worker 1 for 4s; delay 200ms between worker 2 and storage, skew coordinator -60s")
	f.Add("hole for 1m0s, failover losing writes")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse(text)
		if err != nil {
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("two lines: %v", err)
			}
			return
		}
		again, err := Parse(p.String())
		if err != nil || !reflect.DeepEqual(p, again) {
			t.Errorf("%q became %q, and that %v %v", text, p, again, err)
		}
	})
}
