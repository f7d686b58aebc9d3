package cli

import (
	"strings"

	"github.com/alecthomas/kong"
)

// usageLines corrects kong's usage lines for the arguments that parse handles itself.
var usageLines = strings.NewReplacer(
	"run <lock> [flags]\n", "run [flags] <lock> -- <command> [<arg> ...]\n",
	"sql [flags]\n", "sql [flags] [-- <value> ...]\n",
	"[<code|live> [<packages> ...]] [flags]\n", "[code|live] [flags] [<packages> ...]\n",
)

// printHelp prints kong's help, but moves a final "Exit codes:" paragraph below the flags.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	var footer string
	if node := ctx.Selected(); node != nil {
		if i := strings.Index(node.Detail, "\nExit codes:"); i >= 0 {
			node.Detail, footer = node.Detail[:i], node.Detail[i:]+"\n"
		}
	}
	var page strings.Builder
	out := ctx.Stdout
	ctx.Stdout = &page
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := usageLines.WriteString(out, page.String()+footer)
	return err
}
