package cli

import (
	"errors"
	"time"

	"github.com/alecthomas/kong"
)

type runCmd struct {
	connection
	Guard     []string       `env:"PITON_GUARD" sep:" " placeholder:"URL" help:"Storage to seal against stale holders: postgres://, mysql://, sqlite:// or https://. Repeatable."`
	TTL       time.Duration  `name:"ttl" env:"PITON_TTL" default:"30s" placeholder:"DUR" help:"How long the lock outlives a crashed holder. Default: ${default}."`
	Wait      *time.Duration `env:"PITON_WAIT" placeholder:"DUR" help:"Maximum wait for the lock. Default: no limit."`
	NoWait    bool           `env:"PITON_NO_WAIT" help:"Exit with 75 if the lock is held."`
	AtLeast   time.Duration  `env:"PITON_AT_LEAST" default:"0s" placeholder:"DUR" help:"Hold the lock this long even if the command exits sooner."`
	StopGrace *time.Duration `env:"PITON_STOP_GRACE" placeholder:"DUR" help:"Time between SIGTERM and SIGKILL, below TTL/2. Default: TTL/5, at most 5s."`
	Owner     string         `env:"PITON_OWNER" placeholder:"LABEL" help:"Holder description shown to others. Default: user, host, pid and command."`
	Lock      string         `arg:"" help:"Lock name, 1 to 512 bytes of UTF-8."`
	Command   []string       `kong:"-"`
}

func (runCmd) Help() string {
	return `The command is stopped if the lease is lost. It receives PITON_LOCK,
PITON_TOKEN, PITON_HOLDER and PITON_FENCE in its environment.

    piton run nightly-report -- ./report.sh
    piton run --wait 2m --coordinator redis://cache:6379 deploy -- make deploy

Exit codes: the command's own, or 64 usage; 69 server unavailable; 75 lock held;
76 lease lost; 77 fence rejected; 126 cannot execute; 127 not found;
128+n signal n.`
}

// AfterApply resolves a conflict between --wait and --no-wait: a flag overrides an environment
// variable.
func (c *runCmd) AfterApply(parsed *kong.Context) error {
	if c.Wait == nil || !c.NoWait {
		return nil
	}
	explicit := map[string]bool{}
	for _, p := range parsed.Path {
		if p.Flag != nil {
			explicit[p.Flag.Name] = true
		}
	}
	switch {
	case explicit["wait"] == explicit["no-wait"]:
		return errors.New("--wait and --no-wait cannot be combined")
	case explicit["wait"]:
		c.NoWait = false
	default:
		c.Wait = nil
	}
	return nil
}

func (c *runCmd) validate() error {
	switch {
	case len(c.Command) == 0 || c.Command[0] == "":
		return usagef("missing command; use piton run %s -- COMMAND [ARG...]", quoteName(c.Lock))
	case c.TTL <= 0:
		return usagef("--ttl %v is not positive; try --ttl 30s", c.TTL)
	case c.Wait != nil && *c.Wait <= 0:
		return usagef("--wait %v is not positive; try --wait 10s, or --no-wait", *c.Wait)
	case c.AtLeast < 0:
		return usagef("--at-least %v is negative", c.AtLeast)
	case c.grace() < 0:
		return usagef("--stop-grace %v is negative", c.grace())
	case c.grace() >= c.TTL-c.TTL/2:
		return usagef("--stop-grace %v must be less than half the TTL (%v)", c.grace(), c.TTL/2)
	}
	return validateLock(c.Lock)
}

// grace returns the time between SIGTERM and SIGKILL.
func (c *runCmd) grace() time.Duration {
	if c.StopGrace != nil {
		return *c.StopGrace
	}
	return min(c.TTL/5, 5*time.Second)
}
