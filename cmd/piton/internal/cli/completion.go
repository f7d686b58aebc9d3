package cli

import (
	"cmp"
	_ "embed"
	"os"
	"strings"
	"text/template"

	"github.com/alecthomas/kong"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

func (completionCmd) Help() string {
	return `Save the script where your shell looks for completions:

    piton completion bash > ~/.local/share/bash-completion/completions/piton
    piton completion zsh > "${fpath[1]}/_piton"
    piton completion fish > ~/.config/fish/completions/piton.fish`
}

//go:embed completion.tmpl
var completionText string

// A completionCommand is the template's view of a subcommand in the grammar.
type completionCommand struct {
	Name, Help string
	Flags      []completionFlag
	Args       []string // choices for the first argument
}

type completionFlag struct {
	Name, Help string
	TakesValue bool
}

func (c *completionCmd) Run(parser *kong.Kong) error {
	shells := template.New("").Funcs(template.FuncMap{"quote": shellQuote, "names": flagNames})
	t, err := shells.Parse(completionText)
	if err != nil {
		return err
	}
	return t.ExecuteTemplate(os.Stdout, c.Shell, completionCommands(parser))
}

func completionCommands(parser *kong.Kong) []completionCommand {
	var commands []completionCommand
	for _, node := range parser.Model.Children {
		if node.Hidden {
			continue
		}
		c := completionCommand{Name: node.Name, Help: firstSentence(node.Help)}
		for _, flag := range node.Flags {
			if !flag.Hidden {
				help := firstSentence(flag.Help)
				c.Flags = append(c.Flags, completionFlag{flag.Name, help, !flag.IsBool()})
			}
		}
		for _, arg := range node.Positional {
			if words := cmp.Or(arg.Enum, arg.Tag.Get("complete")); words != "" {
				c.Args = strings.Split(words, ",")
			}
		}
		c.Flags = append(c.Flags, completionFlag{"help", "Show help", false})
		commands = append(commands, c)
	}
	return commands
}

func firstSentence(s string) string {
	if i := strings.Index(s, ". "); i >= 0 {
		s = s[:i]
	}
	return strings.TrimSuffix(s, ".")
}

func flagNames(flags []completionFlag) string {
	names := make([]string, len(flags))
	for i, f := range flags {
		names[i] = "--" + f.Name
	}
	return strings.Join(names, " ")
}

// shellQuote quotes s for bash, zsh and fish.
func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
