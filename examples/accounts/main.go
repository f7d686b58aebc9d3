// Command accounts is a fenced worker that takes a lock in Redis and updates a balance in
// PostgreSQL. Run two copies and freeze one with SIGSTOP: no update is lost.
//
//	accounts --redis redis://127.0.0.1:6379 --postgres postgres://me@127.0.0.1/me --migrate
//
// Every flag has an environment variable, such as ACCOUNTS_EVERY for --every. Use the variables for
// URLs that contain a password, because other users can see command lines.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

func main() { os.Exit(run(os.Args[1:], os.Stderr, Add)) }

// run returns the exit code: 0 for a clean shutdown, 2 for a usage error and 1 for other errors.
func run(args []string, out io.Writer, newWork func(amount int64, think time.Duration) Work) int {
	s, err := parse(args, out)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(out, "accounts:", err)
		return 2
	}
	// Canceling ctx is the whole shutdown: Do stops renewal, waits for the transaction to roll
	// back, and releases the lock.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal kills the process

	log := slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	if err := serve(ctx, s, newWork(s.amount, s.think), log); err != nil {
		fmt.Fprintln(out, "accounts:", err)
		return 1
	}
	return 0
}

type settings struct {
	redis, postgres   string
	account, amount   int64
	every, think, ttl time.Duration
	migrate           bool
}

func parse(args []string, out io.Writer) (settings, error) {
	var s settings
	flags := flag.NewFlagSet("accounts", flag.ContinueOnError)
	flags.SetOutput(io.Discard) // errors are returned
	flags.StringVar(&s.redis, "redis", "redis://127.0.0.1:6379", "Redis `URL`, for locks")
	flags.StringVar(&s.postgres, "postgres", "", "PostgreSQL `URL`, for balances")
	flags.Int64Var(&s.account, "account", 1, "account ID")
	flags.Int64Var(&s.amount, "amount", 1, "amount to add per update; negative to withdraw")
	flags.DurationVar(&s.every, "every", time.Second, "delay between updates")
	flags.DurationVar(&s.think, "think", 0, "delay between reading and writing the balance")
	flags.DurationVar(&s.ttl, "ttl", 30*time.Second, "how long the lock outlives a crashed worker")
	flags.BoolVar(&s.migrate, "migrate", false, "create the table and the account if missing")

	// The variables are not used as flag defaults, because --help would print their passwords.
	var envErr error
	flags.VisitAll(func(f *flag.Flag) {
		name := "ACCOUNTS_" + strings.ToUpper(f.Name)
		if value := os.Getenv(name); value != "" && flags.Set(f.Name, value) != nil {
			envErr = errors.Join(envErr, fmt.Errorf("%s is not a valid value for --%s", name, f.Name))
		}
	})
	err := flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprintln(out, "accounts updates a balance under a fenced lock.")
		fmt.Fprintln(out, "Every flag has an environment variable, such as ACCOUNTS_EVERY for --every.")
		flags.SetOutput(out)
		flags.PrintDefaults()
		return s, err
	case err != nil || envErr != nil:
		return s, errors.Join(err, envErr)
	case flags.NArg() > 0:
		return s, errors.New("unexpected argument; see --help") // it may contain a password
	case s.postgres == "":
		return s, errors.New("no database; set --postgres or ACCOUNTS_POSTGRES")
	case s.every <= 0:
		return s, fmt.Errorf("--every is %v; want a positive duration", s.every)
	case s.think < 0:
		return s, fmt.Errorf("--think is %v; want 0 or more", s.think)
	}
	return s, nil
}

// serve connects to Redis and PostgreSQL and runs the worker until ctx is done.
func serve(ctx context.Context, s settings, work Work, log *slog.Logger) error {
	options, err := redis.ParseURL(s.redis)
	if err != nil {
		// Do not return err, which may contain the password.
		return errors.New("--redis is not a URL like redis://HOST:6379")
	}
	options.ContextTimeoutEnabled = true // go-redis ignores context deadlines by default
	client := redis.NewClient(options)
	defer client.Close()
	coordinator, err := redislock.New(client)
	if err != nil {
		return err
	}
	defer coordinator.Close()

	db, err := openPostgres(s.postgres)
	if err != nil {
		return err
	}
	defer db.Close()
	repository, err := NewRepository(db)
	if err != nil {
		return err
	}
	err = prepare(ctx, s, client, db, repository)
	switch {
	case ctx.Err() != nil:
		return nil // signaled during startup
	case err != nil:
		return err
	}

	host, _ := os.Hostname() // only for the owner label
	locker, err := piton.New(coordinator,
		piton.WithTTL(s.ttl),
		piton.WithGuards(repository), // Acquire seals the row
		piton.WithOwner(fmt.Sprintf("accounts on %s, process %d", host, os.Getpid())),
		piton.WithLogger(log))
	if err != nil {
		return err
	}
	worker := &Worker{locker, repository, s.account, s.every, work, log}
	context.AfterFunc(ctx, func() { log.Info("stopping", "cause", context.Cause(ctx)) })
	err = worker.Run(ctx)

	// Close the Locker before the connections: it may still be releasing a lock in the background.
	closeCtx, cancel := context.WithTimeout(context.Background(), s.ttl)
	defer cancel()
	return errors.Join(err, locker.Close(closeCtx))
}

// prepare runs the migration, if requested, and fails early if a server or the table is missing.
func prepare(ctx context.Context, s settings, client *redis.Client, db *sql.DB, repository *Repository) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := client.Ping(ctx).Err(); err != nil {
		return fmt.Errorf("redis: %w", err)
	}
	if s.migrate {
		if err := repository.Migrate(ctx, s.account); err != nil {
			return fmt.Errorf("migrate: %w", err)
		}
	}
	if _, err := db.ExecContext(ctx, "SELECT FROM account_balances LIMIT 0"); err != nil {
		return fmt.Errorf("postgres: reading account_balances (--migrate creates it): %w", err)
	}
	return nil
}

func openPostgres(url string) (*sql.DB, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		// Do not return err, which may contain the password.
		return nil, errors.New("--postgres is not a URL like postgres://USER@HOST/DATABASE")
	}
	// On cancellation, cancel the statement on the server and wait for it. By default pgx drops
	// the connection, so the statement could still be running when the lock is released.
	config.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.CancelRequestContextWatcherHandler{Conn: conn, DeadlineDelay: responseTimeout}
	}
	return stdlib.OpenDB(*config), nil
}
