package cli

import (
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/pitonlock/piton/internal/redact"
)

// urlFlags maps each flag that takes a URL to its environment variable.
var urlFlags = map[string]string{
	"--coordinator": "PITON_COORDINATOR",
	"--guard":       "PITON_GUARD",
	"--storage":     "PITON_STORAGE",
}

// movedVars lists the variables whose values hidePasswords took from the command line.
var movedVars []string

// hidePasswords moves URLs with passwords from the command line, which every user of the machine
// can read, to the environment. It does so by re-executing the process, and returns if there is
// nothing to move or the exec fails.
func hidePasswords() {
	const listVar = "PITON_MOVED" // carries movedVars across the exec
	movedVars = strings.Fields(os.Getenv(listVar))
	_ = os.Unsetenv(listVar)

	args, vars := moveURLs(os.Args)
	if len(vars) == 0 {
		return
	}
	self, err := os.Executable()
	if err != nil {
		return
	}
	var names []string
	env := os.Environ()
	for name, value := range vars {
		names = append(names, name)
		env = append(withoutVar(env, name), name+"="+value)
	}
	_ = syscall.Exec(self, args, append(env, listVar+"="+strings.Join(names, " ")))
}

// moveURLs removes URL flags that contain a password from args and returns the equivalent
// variables. All values of a repeated flag move together, since a flag overrides its variable.
func moveURLs(args []string) (rest []string, vars map[string]string) {
	own, _ := splitTrailing(args[1:])
	if emptyURLFlag(own) != "" { // leave it for parse to reject
		return args, nil
	}
	end := 1 + len(own)
	urls := map[string][]string{} // by variable
	varAt := map[int]string{}     // by index in args
	for i := 1; i < end; i++ {
		flag, url, hasValue := strings.Cut(args[i], "=")
		name := urlFlags[flag]
		if name == "" || !hasValue && i+1 == end {
			continue
		}
		varAt[i] = name
		if !hasValue {
			i++
			url, varAt[i] = args[i], name
		}
		urls[name] = append(urls[name], url)
	}
	vars = map[string]string{}
	for i, arg := range args {
		name := varAt[i]
		switch values := urls[name]; {
		case !slices.ContainsFunc(values, redact.HasPassword):
			rest = append(rest, arg)
		case name == "PITON_GUARD":
			vars[name] = strings.Join(values, " ")
		default:
			vars[name] = values[len(values)-1] // the last one wins
		}
	}
	return rest, vars
}

// withoutVar deletes a variable from env in place.
func withoutVar(env []string, name string) []string {
	return slices.DeleteFunc(env, func(entry string) bool {
		return strings.HasPrefix(entry, name+"=")
	})
}
