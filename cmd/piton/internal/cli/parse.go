package cli

import (
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

func newParser(g *grammar) *kong.Kong {
	return kong.Must(g,
		kong.Name("piton"),
		kong.Description(description),
		kong.ConfigureHelp(kong.HelpOptions{
			Compact:             true,
			NoAppDescFormat:     true,
			NoExpandSubcommands: true,
			WrapUpperBound:      100,
		}),
		kong.Help(printHelp),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
	)
}

// parse fills g from the command line and the environment.
func parse(g *grammar, args []string) (*kong.Context, error) {
	args, trailing := splitTrailing(normalizeArgs(args))
	for _, arg := range args {
		if !utf8.ValidString(arg) { // kong would silently replace the invalid bytes
			return nil, usagef("argument %q is not valid UTF-8", arg)
		}
	}
	parsed, err := newParser(g).Parse(args)
	if flag := emptyURLFlag(args); err == nil && flag != "" {
		err = fmt.Errorf("%s is empty; is a variable unset?", flag)
	}
	if err != nil {
		return nil, parseError(err, args)
	}
	g.Run.Command, g.SQL.Values = trailing, trailing
	return parsed, nil
}

// normalizeArgs rewrites common spellings that the grammar does not accept, like "piton help run".
func normalizeArgs(args []string) []string {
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

// splitTrailing separates what follows "--" in "piton run" and "piton sql", so that it is never
// parsed. In "piton run -- -NAME -- COMMAND" the first "--" only escapes the lock name.
func splitTrailing(args []string) (own, trailing []string) {
	i := slices.Index(args, "--")
	if i < 0 || args[0] != "run" && args[0] != "sql" {
		return args, nil
	}
	escapesName := len(args) > i+2 && strings.HasPrefix(args[i+1], "-") && args[i+2] == "--"
	if args[0] == "run" && escapesName {
		i += 2
	}
	return args[:i], args[i+1:]
}

// emptyURLFlag returns the first URL flag that was given an empty value. That usually comes from
// an unset shell variable, and must not silently select machine-local locks or no guard.
func emptyURLFlag(args []string) string {
	for i, arg := range args {
		if arg == "--" {
			break
		}
		if arg == "" && args[0] == "check" {
			return "the URL"
		}
		flag, value, hasValue := strings.Cut(arg, "=")
		if !hasValue && i+1 < len(args) {
			value, hasValue = args[i+1], true
		}
		if urlFlags[flag] != "" && hasValue && value == "" {
			return flag
		}
	}
	return ""
}

// Patterns in kong's error messages.
var (
	negativeValue = regexp.MustCompile(`expected \w+ value but got "(-[0-9.][^"]*)" \(\w+ flag\).*`)
	missingValue  = regexp.MustCompile(
		`expected \w+ value but got "(EOL|-.*)" \((<EOL>|\w+ flag)\).*|missing value, expecting .*`)
)

// parseError turns an error from the parser into a usage error.
func parseError(err error, args []string) error {
	text := err.Error()
	command := "piton"
	switch {
	case len(args) == 0:
		text = "missing subcommand; try piton run LOCK -- COMMAND"
	case strings.HasPrefix(text, "unexpected argument "+args[0]):
		text = strings.Replace(text, "unexpected argument", "unknown subcommand", 1)
	default:
		if !strings.HasPrefix(args[0], "-") {
			command += " " + args[0]
		}
		text = clarify(text, args)
	}
	code := exitUsage
	if command == "piton audit" {
		code = exitNotAudited
	}
	return exitf(code, "%s (see %s --help)", text, command)
}

// clarify rewrites the parser's message for common mistakes so that it says what to type.
func clarify(text string, args []string) string {
	unexpected := strings.HasPrefix(text, "unexpected argument")
	isDashedWord := func(arg string) bool { return len(arg) > 2 && arg[0] == '-' && arg[1] != '-' }
	switch {
	case unexpected && args[0] == "run":
		return text + "; put the command after --"
	case unexpected && args[0] == "sql":
		return text + "; put statements after -c and values after --"
	case unexpected && slices.Contains(args, "--"):
		return "piton " + args[0] + " takes no command after --; only piton run does"
	case strings.HasPrefix(text, "unknown flag") && slices.ContainsFunc(args, isDashedWord):
		text, _, _ = strings.Cut(text, ", did you mean")
		return text + "; put -- before a lock name that starts with -"
	case strings.HasPrefix(text, `expected one of "install"`):
		return "missing subcommand; use install, mode, status, ledger, uninstall or column"
	case strings.Contains(text, "<switch>"):
		return "use piton guard ledger on or off"
	case strings.Contains(text, "<dialect>"):
		return "use piton admit postgres, mysql or sqlite"
	case strings.Contains(text, `"<lock>"`) && args[0] == "run":
		return "missing lock name; use piton run LOCK -- COMMAND [ARG...]"
	case strings.Contains(text, `"<lock>"`):
		return "missing lock name; use piton " + args[0] + " LOCK"
	case strings.Contains(text, `"<url>"`):
		return "missing method or URL; use piton http GET https://HOST/PATH"
	case strings.Contains(text, `"<shell>"`):
		return "missing shell; use piton completion bash, zsh or fish"
	}
	text = strings.Replace(text, "a valid 64 bit int", "an integer", 1)
	text = negativeValue.ReplaceAllString(text, "$1 is negative")
	return missingValue.ReplaceAllString(text, "missing value")
}

// wellFormedDuration matches text that time.ParseDuration rejects only on overflow.
var wellFormedDuration = regexp.MustCompile(`^([0-9]+(ns|us|ms|s|m|h))+$`)

// decodeDuration parses a duration flag, with more helpful errors than kong's.
func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := time.ParseDuration(text)
	if err != nil && wellFormedDuration.MatchString(text) {
		return fmt.Errorf("%q is too long; the maximum is %dh", text, math.MaxInt64/time.Hour)
	}
	if err != nil {
		return fmt.Errorf("%q is not a duration; use a number and a unit, like 30s or 500ms", text)
	}
	target.SetInt(int64(d))
	return nil
}
