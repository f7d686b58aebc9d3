package backend

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

const redlockForm = "redlock://USER:PASSWORD@HOST:6379,HOST:6379,HOST:6379/DB (redlocks:// for TLS)"

// openRedlock opens a coordinator on independent servers. A minority of them may be
// away, and is named in the warnings then.
func (b *Backend) openRedlock(ctx context.Context, raw string) error {
	clients, err := OpenRedlock(raw)
	if err != nil {
		return err
	}
	c, err := redlock.New(clients)
	if err != nil {
		return errors.Join(err, closeAll(clients))
	}
	_, hosts, err := splitHosts("coordinator", raw, "6379")
	there := contact{"coordinator", b.Redacted, redisSystem, strings.HasPrefix(strings.ToLower(raw), "redlocks"), hosts}
	checking, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	warnings := make(chan []string, 1)
	go func() { // beside the first contact, which waits for the same servers
		all, _ := c.Check(checking) // a user that may not ask has no use for them
		warnings <- all
	}()
	if err == nil {
		err = there.reach(ctx, func(ctx context.Context) error { return b.serveTogether(ctx, clients, hosts) })
	}
	if err != nil {
		cancel()
		return errors.Join(err, c.Close(), closeAll(clients))
	}
	b.Warnings = <-warnings
	b.Traces = redlockTraces{clients}
	b.Coordinator, b.Close = c, func() error { return errors.Join(c.Close(), closeAll(clients)) }
	return nil
}

// othersGrace is what a server may be slower than those that are enough without it.
const othersGrace = 250 * time.Millisecond

// voter is what one of several servers says.
type voter struct {
	number  int
	process string // its id
	used    bool   // it has been formatted
	err     error
}

// serveTogether makes sure that enough of the servers are what the URL says: a majority,
// and before the first lease all. Its error is that of a server which can never be
// one of them, if there is one.
func (b *Backend) serveTogether(ctx context.Context, clients []redis.UniversalClient, hosts []string) error {
	names := make([]string, len(hosts))
	for i, host := range hosts {
		names[i] = fmt.Sprintf("server %d of %d (%s)", i+1, len(hosts), host)
	}
	voters := b.ask(ctx, clients, names)
	errs, processes := make([]error, len(clients)), map[string]int{}
	majority := len(clients)/2 + 1
	sound, used := 0, b.look // who takes no lock does not mind
	var enough <-chan time.Time
	for range clients {
		select {
		case <-enough:
			return nil
		case v := <-voters:
			if errs[v.number] = v.err; v.err != nil {
				continue
			}
			if other, twice := processes[v.process]; twice && v.process != "" {
				return &URLError{fmt.Sprintf("coordinator %s: %s and %s are the same server; name each server once", b.Redacted, names[min(other, v.number)], names[max(other, v.number)])}
			}
			processes[v.process] = v.number
			sound++
			used = used || v.used
		}
		if sound >= majority && used && enough == nil {
			enough = time.After(othersGrace)
		}
	}
	err := worst(errs)
	switch {
	case err == nil, enough != nil:
		return nil
	case isMistake(err), refusal(err) != "":
		return err
	case sound >= majority:
		return fmt.Errorf("the first use of new servers needs all of them: %w", err)
	}
	return fmt.Errorf("%d of %d servers answered, want %d; %w", sound, len(clients), majority, err)
}

// ask asks each server by itself what it is.
func (b *Backend) ask(ctx context.Context, clients []redis.UniversalClient, names []string) <-chan voter {
	voters := make(chan voter, len(clients))
	for i, client := range clients {
		go func() {
			v := voter{number: i}
			if v.err = serves(ctx, client, "redlock", b.Redacted+": "+names[i]); v.err == nil {
				info, _ := client.Info(ctx, "server").Result() // some may not ask
				v.process = runID.FindString(info)
				v.used, v.err = client.HExists(ctx, "piton:redlock:master", "epoch").Result()
			}
			if v.err != nil && !isMistake(v.err) {
				v.err = fmt.Errorf("%s: %w", names[i], v.err)
			}
			voters <- v
		}()
	}
	return voters
}

// worst is the first mistake of the URL, else the first refusal, else all errors.
func worst(errs []error) error {
	refused := func(err error) bool { return err != nil && refusal(err) != "" }
	for _, hopeless := range []func(error) bool{isMistake, refused} {
		if i := slices.IndexFunc(errs, hopeless); i >= 0 {
			return errs[i]
		}
	}
	return errors.Join(errs...)
}

// runID is what a server calls its process.
var runID = regexp.MustCompile(`(?m)^run_id:\w+`)

// OpenRedlock returns a client for each server that raw names. Whether anybody answers
// there is not looked at. Its errors are [*URLError].
func OpenRedlock(raw string) ([]redis.UniversalClient, error) {
	redis.SetLogger(silent{}) // stderr belongs to the command
	fail := func(problem string) ([]redis.UniversalClient, error) {
		return nil, &URLError{fmt.Sprintf("coordinator %s: %s; write %s", Redact(raw), problem, redlockForm)}
	}
	u, hosts, err := splitHosts("coordinator", raw, "6379")
	switch n := len(hosts); {
	case err != nil:
		return nil, err
	case n < 3:
		return fail(fmt.Sprintf("it names %d of the 3 or more servers that it needs: a majority of fewer is all of them", n))
	case n%2 == 0:
		return fail(fmt.Sprintf("it names %d servers, which outlive the loss of %d, as %d do; an odd number is needed", n, (n-1)/2, n-1))
	}
	u.Scheme = strings.Replace(u.Scheme, "redlock", "redis", 1)
	var clients []redis.UniversalClient
	for _, host := range hosts {
		one := *u
		one.Host = host
		client, err := singleRedis(one.String())
		if err != nil {
			_ = closeAll(clients)
			return fail(reason(err))
		}
		clients = append(clients, client)
	}
	return clients, nil
}

func closeAll(clients []redis.UniversalClient) error {
	var errs []error
	for _, client := range clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}
