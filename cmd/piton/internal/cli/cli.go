// Package cli implements the piton command: its flags, output and exit codes.
package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"os/signal"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/alecthomas/kong"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
)

// cli is the grammar. Every flag that is a setting has an environment variable.
type cli struct {
	Run        runCmd        `cmd:"" help:"Run a command while holding a lock."`
	Locks      locksCmd      `cmd:"" help:"List the locks that are held."`
	Show       showCmd       `cmd:"" help:"Show who holds a lock."`
	Break      breakCmd      `cmd:"" help:"Take a lock away from its holder."`
	SQL        sqlCmd        `cmd:"" name:"sql" help:"Run SQL in a transaction that refuses stale holders."`
	HTTP       httpCmd       `cmd:"" name:"http" help:"Send a request that shows its fence to a service."`
	Admit      admitCmd      `cmd:"" help:"Print the SQL by which a script shows its fence to the storage."`
	Guard      guardCmd      `cmd:"" help:"Put fences into the schema of a database."`
	Check      checkCmd      `cmd:"" help:"Check on your own server every law that the locks rely on."`
	Verify     verifyCmd     `cmd:"" help:"Replay a database's ledger: was it only ever written to by the newest holders?"`
	Audit      auditCmd      `cmd:"" help:"Find mistakes in lock code, and in the settings of the servers it relies on."`
	Prove      proveCmd      `cmd:"" help:"Show on your own servers what a late write does, and that it is refused."`
	Completion completionCmd `cmd:"" help:"Print a completion script for a shell."`
	Version    versionCmd    `cmd:"" help:"Print the version."`
}

const description = `Fenced distributed locks: the storage refuses what a holder writes after it lost its lock.

  piton run nightly-report -- ./report.sh          one at a time on this machine
  piton run --coordinator redis://cache:6379 deploy -- make deploy
  piton locks                                      what is held, by whom
`

// Main runs the command named by os.Args and exits the process.
func Main() {
	if watching() || proving() {
		return
	}
	vetting()
	log.SetOutput(io.Discard) // where net/http and drivers say what their errors say as well
	hideURLs()
	for _, kv := range os.Environ() {
		// An empty variable is as good as none: CI systems set what they do not know.
		if name, value, _ := strings.Cut(kv, "="); value == "" && strings.HasPrefix(name, "PITON_") {
			_ = os.Unsetenv(name)
		}
	}
	os.Exit(execute(os.Args[1:]))
}

// execute parses args, runs the command and returns the exit code.
func execute(args []string) int {
	args, command := splitCommand(usualForms(args))
	for _, arg := range args { // the parser would replace what it cannot read
		if !utf8.ValidString(arg) {
			return fail(&exitError{exitUsage, fmt.Sprintf("the argument %q is not valid UTF-8; lock names and flags are UTF-8 text (the command after -- may be any bytes)", arg)})
		}
	}
	var grammar cli
	parser := newParser(&grammar)
	parsed, err := parser.Parse(args)
	if err != nil {
		return fail(usageError(err, args, command))
	}
	if flag := emptyURL(args); flag != "" {
		return fail(usageError(fmt.Errorf("%s is empty; write a URL (is a variable not set?), or leave it out", flag), args, command))
	}
	grammar.Run.Command, grammar.SQL.Values = command, command
	ctx := context.Background()
	if !strings.HasPrefix(parsed.Command(), "run ") { // run forwards signals instead
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
		defer stop()
	}
	parsed.BindTo(ctx, (*context.Context)(nil))
	err = parsed.Run(parser)
	var exit *exitError
	if ctx.Err() != nil && errors.As(err, &exit) && exit.code == exitUnavailable { // nobody waited for the answer
		err = interrupted(ctx, "")
	}
	if err != nil {
		return fail(err)
	}
	return 0
}

// interrupted is the exit of a command that INT or TERM ended.
func interrupted(ctx context.Context, more string) error {
	signal := 2
	if cause := context.Cause(ctx); cause != nil && strings.Contains(cause.Error(), "terminated") {
		signal = 15
	}
	return &exitError{exitSignal + signal, "interrupted" + more}
}

func newParser(grammar *cli) *kong.Kong {
	parser, err := kong.New(grammar,
		kong.Name("piton"),
		kong.Description(description),
		kong.ConfigureHelp(kong.HelpOptions{NoAppDescFormat: true, NoExpandSubcommands: true, WrapUpperBound: 100}),
		kong.Help(printHelp),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
	)
	if err != nil {
		panic(err) // the grammar is constant
	}
	return parser
}

// printHelp is the parser's own help with the usage lines that it cannot know: what
// comes after -- is split off before it reads the rest.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	out := ctx.Stdout
	var page bytes.Buffer
	ctx.Stdout = &page
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := strings.NewReplacer(
		"Usage: piton run <lock> [flags]\n", "Usage: piton run [flags] <lock> -- <command> [<arg> ...]\n",
		"  run <lock> [flags]\n", "  run [flags] <lock> -- <command> [<arg> ...]\n",
		"Usage: piton audit [<code|live> [<packages> ...]] [flags]\n", "Usage: piton audit [code|live] [flags] [<packages> ...]\n",
		"  audit [<code|live> [<packages> ...]] [flags]\n", "  audit [code|live] [flags] [<packages> ...]\n",
		"Usage: piton sql [flags]\n", "Usage: piton sql [flags] [-- <value> ...]\n",
		"  sql [flags]\n", "  sql [flags] [-- <value> ...]\n",
	).WriteString(out, page.String())
	return err
}

// usualForms understands `piton help run` and `piton --version`.
func usualForms(args []string) []string {
	switch {
	case len(args) > 0 && args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case len(args) == 1 && args[0] == "--version":
		return []string{"version"}
	case len(args) > 0 && args[0] == "audit":
		return packagesLast(args)
	}
	return args
}

// splitCommand cuts the command off `piton run ... -- COMMAND`, and the values off
// `piton sql ... -- VALUE`, so that their words are never taken for flags of piton.
// command is nil without --. In
// `piton run ... -- -NAME -- COMMAND`, and after the -- of other subcommands, is
// the name of a lock that looks like a flag.
func splitCommand(args []string) (own, command []string) {
	i := slices.Index(args, "--")
	if i < 0 || args[0] != "run" && args[0] != "sql" {
		return args, nil
	}
	own, command = args[:i], append([]string{}, args[i+1:]...)
	if args[0] == "run" && len(command) > 1 && strings.HasPrefix(command[0], "-") && command[1] == "--" {
		return args[:i+2], command[2:]
	}
	return own, command
}

// usageError turns the parser's complaint into one line that also says what to write.
func usageError(err error, args, command []string) error {
	text := err.Error()
	name := "piton"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name += " " + args[0]
	}
	switch {
	case strings.HasPrefix(text, "unexpected argument") && name == "piton run":
		text += "; write the command after --: piton run LOCK -- COMMAND [ARG...]"
	case strings.HasPrefix(text, "unexpected argument") && name == "piton sql":
		text += "; write statements after -c, and values after --: piton sql -c 'UPDATE ...' -- VALUE"
	case strings.HasPrefix(text, "unexpected argument") && len(args) > 0 && strings.HasPrefix(text, "unexpected argument "+args[0]):
		name = "piton"
		text = strings.Replace(text, "unexpected argument", "there is no subcommand", 1)
	case strings.HasPrefix(text, "unexpected argument") && slices.Contains(args, "--"):
		text = name + " takes no command after --; only piton run does"
	case strings.HasPrefix(text, "unexpected argument"):
	case strings.HasPrefix(text, "unknown flag") && slices.ContainsFunc(args, func(a string) bool { return len(a) > 2 && a[0] == '-' && a[1] != '-' }):
		text, _, _ = strings.Cut(text, ", did you mean")
		text += "; before a lock name that begins with - write --"
	case strings.HasPrefix(text, `expected one of "install"`):
		text = "a subcommand is missing; write piton guard install, mode, status, ledger, uninstall or column"
	case strings.Contains(text, `"<switch>"`) || strings.HasPrefix(text, "<switch> must be"):
		text = "write piton guard ledger on or off"
	case strings.Contains(text, `"<dialect>"`) || strings.HasPrefix(text, "<dialect> must be"):
		text = "write what the database speaks: piton admit postgres, mysql or sqlite"
	case strings.Contains(text, `"<lock>"`) && name == "piton run" && command != nil:
		text = "the name of the lock is missing; write piton run LOCK -- COMMAND [ARG...]"
	case strings.Contains(text, `"<lock>"`) && name == "piton run":
		text = "the name of the lock and the command are missing; write piton run LOCK -- COMMAND [ARG...]"
	case strings.Contains(text, `"<lock>"`):
		text = "the name of the lock is missing; write " + name + " LOCK"
	case strings.Contains(text, `"<url>"`):
		text = "method and address are needed; write piton http GET https://HOST/PATH"
	case strings.Contains(text, `"<shell>"`):
		text = "the shell is missing; write piton completion bash, zsh or fish"
	case len(args) == 0:
		text = "a subcommand is missing; write piton run LOCK -- COMMAND, piton locks, piton show LOCK"
		name = "piton"
	}
	text = strings.Replace(text, "expected a valid 64 bit int but got", "write a whole number, not", 1)
	text = negativeValue.ReplaceAllString(text, "$1 is negative")
	text = missingValue.ReplaceAllString(text, "its value is missing")
	code := exitUsage
	if name == "piton audit" {
		code = exitNotAudited
	}
	return &exitError{code, fmt.Sprintf("%s (see %s --help)", text, name)}
}

// missingValue is how the parser says that a flag is the last word.
var missingValue = regexp.MustCompile(`(expected \w+ value but got "(EOL|-.*)" \((<EOL>|\w+ flag)\).*|missing value, expecting .*)`)

// negativeValue is how it says that a value looks like a flag.
var negativeValue = regexp.MustCompile(`expected \w+ value but got "(-[0-9.][^"]*)" \(\w+ flag\).*`)

// wholeDuration is the form of a time, which may still be more than can be counted.
var wholeDuration = regexp.MustCompile(`^([0-9]+(ns|us|ms|s|m|h))+$`)

// decodeDuration reads a duration and says how to write one.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := time.ParseDuration(text)
	if err != nil && wholeDuration.MatchString(text) {
		return fmt.Errorf("%q is too long; the longest time is %v", text, time.Duration(math.MaxInt64).Truncate(time.Hour))
	}
	if err != nil {
		return fmt.Errorf("%q is not a duration; write a number with a unit, as 30s, 1m30s or 500ms", text)
	}
	target.SetInt(int64(d))
	return nil
}

// connection is the flag that all subcommands with a coordinator share.
type connection struct {
	Coordinator string `env:"PITON_COORDINATOR" placeholder:"URL" help:"Where locks are kept: sqlite:///path, redis://, rediss://, redis+sentinel://HOST,HOST/NAME, redis+cluster://HOST,HOST, redlock://HOST,HOST,HOST, etcd://HOST,HOST, consul://HOST, postgres://, mysql://, memory:. A URL with a password is better given by the variable. Default: a file of this user, for this machine."`
}

func (c connection) open(ctx context.Context) (backend.Backend, error) {
	b, err := backend.OpenCoordinator(ctx, c.Coordinator)
	if err != nil {
		return b, openError(err)
	}
	return b, nil
}

// openExisting is open for those who only look: a mistyped path or database is no
// coordinator without locks, and does not become one.
func (c connection) openExisting(ctx context.Context) (backend.Backend, error) {
	if err := backend.Missing("coordinator", c.Coordinator); err != nil {
		return backend.Backend{}, openError(err)
	}
	b, err := backend.LookAtCoordinator(ctx, c.Coordinator)
	if err != nil {
		return b, openError(err)
	}
	return b, nil
}

// openError gives an error of package backend its exit code.
func openError(err error) error {
	var mistake *backend.URLError
	if errors.As(err, &mistake) {
		return &exitError{exitUsage, err.Error()}
	}
	return &exitError{exitUnavailable, err.Error()}
}

type versionCmd struct{}

func (versionCmd) Run() error {
	version := "(devel)"
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		version = info.Main.Version
	}
	fmt.Printf("piton %s %s %s/%s\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}
