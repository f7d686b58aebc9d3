package cli

import "time"

type proveCmd struct {
	Coordinator string `env:"PITON_COORDINATOR" placeholder:"URL" help:"Where the locks of the proof are kept: the URLs of piton run, but for memory:. Default: an embedded one in a temporary folder."`
	Storage     string `env:"PITON_STORAGE" placeholder:"URL" help:"Where the data are kept: sqlite:///path, postgres://, mysql://. Default: SQLite in a temporary folder."`
	Servers     bool   `env:"PITON_SERVERS" help:"Start servers of this machine's programs for the proof, and end them. --coordinator is redis (the default), redlock, etcd, consul, postgres, mysql or sqlite then, and --storage postgres (the default), mysql or sqlite."`
	Rounds      int    `env:"PITON_ROUNDS" default:"3" placeholder:"N" help:"How often each of the three scripted scenarios is played under each protection. Default: 3."`

	List       bool          `help:"List the named scenarios."`
	Scenario   string        `env:"PITON_SCENARIO" placeholder:"NAME" help:"Play a named way in which locks fail, several with commas between them, all, or random faults that --seed chooses."`
	Faults     string        `env:"PITON_FAULTS" placeholder:"TEXT" help:"Make these faults instead, as 'pause worker 1 for 4s; flush'."`
	Protection string        `env:"PITON_PROTECTION" placeholder:"NAME" help:"Protections to play the faults under, with commas: none, compare, sealed. Default: none and sealed; of random faults, sealed."`
	Workload   string        `env:"PITON_WORKLOAD" default:"counter" placeholder:"NAME" help:"What the workers do: counter, transfers or list. Default: counter."`
	Workers    int           `env:"PITON_WORKERS" default:"3" placeholder:"N" help:"How many workers there are. Default: 3."`
	Duration   time.Duration `env:"PITON_DURATION" placeholder:"TIME" help:"Repeat the faults that long, as 10m. Default: once."`
	Seed       uint64        `env:"PITON_SEED" placeholder:"N" help:"Chooses what is random. Default: another one each time."`

	Soak time.Duration `hidden:"" help:"Play random faults that long on every pair of servers."`

	JSON    bool   `env:"PITON_JSON" help:"Print one JSON object instead of pictures and table."`
	Report  string `env:"PITON_REPORT" placeholder:"FILE.html" help:"Also write a page with all pictures; one file that needs no other. FILE.svg: the pictures alone."`
	Verbose bool   `env:"PITON_VERBOSE" help:"Show more pictures: of the protection compare, and of each of several named scenarios."`
}

func (proveCmd) Help() string {
	return `Two processes share a lock and an account. One of them is stopped with SIGSTOP past its
lease, and writes when it wakes up. The same is played without protection, with the
usual comparison of tokens, and with Piton; the storage's journal says what happened.

Scenarios, of which each is exactly scripted:
    phantom     the holder is paused between its check and its write
    read-hole   the old holder writes between the new one's read and its first write
    twin        the coordinator lost its counter: two holders, one number
Protections:
    none        SET NX PX, or what the coordinator has for it, and a check in memory
    compare     and the storage accepts last_fencing_token < token
    sealed      Piton

Examples:

    piton prove
    piton prove --coordinator redis://localhost:6379 --storage postgres://app@localhost/test
    piton prove --coordinator etcd://localhost:2379
    piton prove --coordinator consul://localhost:8500
    piton prove --coordinator redlock://redis1,redis2,redis3
    piton prove --json | jq .verdict
    piton prove --report proof.html

With --scenario or --faults, workers repeat a workload while faults happen. Each fault
comes when a worker has looked whether it holds the lock and is about to write. On servers
that are yours, only workers, their connections and the proof's own keys are hit; servers
that --servers starts are killed, emptied and replaced as well.

    piton prove --list
    piton prove --servers --coordinator redis --storage postgres --scenario all
    piton prove --servers --coordinator etcd --storage mysql --scenario random --seed 7
    piton prove --coordinator redis://localhost --faults 'partition worker 1 from coordinator'

Faults:
    pause worker 1    pause coordinator    pause storage     kill the same
    partition worker 1 from coordinator    (or from storage)
    hole    reset    lose answers    delay 200ms             of the coordinator's connections;
                                     "between worker 1 and storage" after them names others
    flush    evict    restart empty    failover losing writes    skew coordinator +60s
What lasts may have "for 4s" at its end. Commas put faults together, semicolons one after
the other.

The tables and keys of the proof have random names that start with piton_lab_ and are
removed at the end; what a killed proof leaves there, the next one removes that runs on the
same machine with the same URLs.
Exit code: 0 when Piton held; 1 when it did not, or when that could not be shown;
64 usage; 69 a server does not answer or cannot be started; 130 interrupted, after the
verdict on what was played until then.`
}
