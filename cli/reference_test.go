package cli

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/reference"
)

const commandsIntro = "# Commands\n\n" +
	"This page has the text that `gracchus COMMAND --help` prints. The commands need no Java, and most of them also work with Kafka's brokers.\n" +
	"[The command line](command-line.md) has what they share, and the details of their output. [Rights](rights.md) has the ACLs that they need.\n\n"

func TestReferencePage(t *testing.T) {
	race.SkipSequential(t)
	// A default that came from the environment would make the page differ between machines.
	for _, name := range []string{connect.ServersVariable, connect.FileVariable, "HOME", "USER", "TMPDIR"} {
		t.Setenv(name, "/of/this/machine")
	}
	codes := exitCodes(t)
	root := Command()
	commands := commandsBelow(root)
	connection := &cobra.Command{}
	connect.AddFlags(connection)

	var page strings.Builder
	page.WriteString(commandsIntro + reference.Header("Command", "Purpose"))
	for _, c := range commands {
		name := strings.TrimPrefix(c.CommandPath(), "gracchus ")
		page.WriteString(reference.Row(fmt.Sprintf("[`%s`](#%s)", name, strings.ReplaceAll(c.CommandPath(), " ", "-")), markUp(c.Short)))
	}
	page.WriteString("\nThe program itself has these flags. Every command also has `--help`, or `-h`.\n" + flagTable(flagsOf(root)))
	page.WriteString("\n## Connection flags\n" + flagTable(flagsOf(connection)))
	page.WriteString("\n## Exit codes\n\n" + codes + "\n## All commands\n")
	for _, c := range commands {
		page.WriteString(commandSection(c, connection.PersistentFlags()))
	}
	if strings.Contains(page.String(), "/of/this/machine") {
		t.Fatal("a help text or a default depends on the environment")
	}
	reference.Check(t, "commands.md", page.String())
}

// commandsBelow returns all commands that the help lists, each before its own commands.
func commandsBelow(parent *cobra.Command) (all []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(append(all, c), commandsBelow(c)...)
		}
	}
	return all
}

// exitCodes returns a table of the numbers in package exit, with their comments.
func exitCodes(t *testing.T) string {
	file, err := parser.ParseFile(token.NewFileSet(), "exit/exit.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	table := reference.Header("Code", "Meaning") + reference.Row("0", "The command succeeded.")
	for node := range ast.Preorder(file) {
		constant, ok := node.(*ast.ValueSpec)
		if !ok || len(constant.Values) != 1 {
			continue
		}
		if code, ok := constant.Values[0].(*ast.BasicLit); ok && code.Kind == token.INT {
			meaning := strings.TrimSpace(constant.Doc.Text() + constant.Comment.Text())
			if meaning == "" {
				t.Errorf("exit.%s needs a comment", constant.Names[0])
			}
			table += reference.Row(code.Value, meaning)
		}
	}
	return table
}

func commandSection(c *cobra.Command, connection *pflag.FlagSet) string {
	all := flagsOf(c) // UseLine needs the inherited flags, which this adds
	usage := c.UseLine()
	if c.HasAvailableSubCommands() {
		usage += "\n" + c.CommandPath() + " COMMAND"
	}
	section := "\n### " + c.CommandPath() + "\n\n```text\n" + usage + "\n```\n"
	section += helpAsMarkdown(strings.Replace(cmp.Or(c.Long, c.Short+"."), exit.Help, "", 1))
	if len(c.Aliases) > 0 {
		section += fmt.Sprintf("\nYou can also write `%s` for `%s`.\n", strings.Join(c.Aliases, "` or `"), c.Name())
	}
	if c.Example != "" {
		section += "\n```sh\n" + indentation.ReplaceAllString(c.Example, "") + "\n```\n"
	}
	connects := true
	connection.VisitAll(func(f *pflag.Flag) { connects = connects && c.Flag(f.Name) != nil && c.Flag(f.Name).Usage == f.Usage })
	var own []*pflag.Flag
	for _, f := range all {
		if !connects || connection.Lookup(f.Name) == nil {
			own = append(own, f)
		}
	}
	section += flagTable(own)
	if connects {
		section += "\nIt takes the [connection flags](#connection-flags).\n"
	}
	return section
}

// flagsOf returns a command's own flags, and then those that it inherits.
func flagsOf(c *cobra.Command) (flags []*pflag.Flag) {
	add := func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	}
	c.LocalFlags().VisitAll(add)
	c.InheritedFlags().VisitAll(add)
	return flags
}

func flagTable(flags []*pflag.Flag) string {
	if len(flags) == 0 {
		return ""
	}
	table := "\n" + reference.Header("Flag", "Meaning")
	for _, f := range flags {
		value, usage := pflag.UnquoteUsage(f)
		name := "`" + strings.TrimSpace("--"+f.Name+" "+value) + "`"
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		usage = markUp(usage)
		switch f.DefValue {
		case "", "0", "false", "[]":
		default:
			usage += " (default `" + f.DefValue + "`)"
		}
		table += reference.Row(name, usage)
	}
	return table
}

var (
	indentation   = regexp.MustCompile(`(?m)^  `)
	indentedLines = regexp.MustCompile(`(?m)(^  .*\n)+`)
	blankLines    = regexp.MustCompile(`\n{3,}`)
)

// helpAsMarkdown turns the indented lines of a help text into code blocks, and marks up the others.
func helpAsMarkdown(help string) string {
	help = strings.TrimSpace(help) + "\n"
	page, end := "\n", 0
	for _, block := range indentedLines.FindAllStringIndex(help, -1) {
		page += markUp(help[end:block[0]]) + "\n```text\n" + indentation.ReplaceAllString(help[block[0]:block[1]], "") + "```\n"
		end = block[1]
	}
	return blankLines.ReplaceAllString(page+markUp(help[end:]), "\n\n")
}

var (
	// word matches a quoted command, or a word with the punctuation around it.
	word = regexp.MustCompile(`"(?:gracchus|kcat) [^"]*"|(\(?)(\S+?)([.,;:)]*)(\s|$)`)
	// code matches flags, variables, settings, and all that Markdown would take for its own syntax.
	code = regexp.MustCompile(`^[-+>?]|[*_<\[\\#$&|=~]|://|^[a-z]+(\.[a-z]+)+$`)
)

// markUp returns plain text as Markdown.
func markUp(text string) string {
	return word.ReplaceAllStringFunc(text, func(match string) string {
		parts := word.FindStringSubmatch(match)
		before, core, after := parts[1], parts[2], parts[3]+parts[4]
		if page, ok := strings.CutPrefix(core, "docs/reference/"); ok {
			return before + "[" + page + "](" + page + ")" + after
		}
		switch {
		case core == "":
			return "`" + strings.Trim(match, `"`) + "`"
		case code.MatchString(core):
			return before + "`" + core + "`" + after
		}
		return match
	})
}

// Each example in a help text names a command that exists, with flags and values that it accepts.
func TestExamplesParse(t *testing.T) {
	race.SkipSequential(t)
	call := regexp.MustCompile(`(?:^|[ (])gracchus((?: +(?:'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s'"|&<>#)])+)+)`)
	argument := regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\S)+`)
	checked := 0
	for _, c := range commandsBelow(Command()) {
		for _, example := range call.FindAllStringSubmatch(c.Example, -1) {
			args := argument.FindAllString(example[1], -1)
			for i := range args {
				args[i] = strings.Trim(args[i], `'"`)
			}
			found, rest, err := Command().Find(args)
			if err == nil {
				found.InitDefaultHelpFlag()
				err = found.ParseFlags(rest)
			}
			if err == nil && found.HasSubCommands() && found.Flags().NArg() > 0 {
				err = fmt.Errorf("%s has no such command", found.CommandPath())
			}
			if err != nil {
				t.Errorf("gracchus%s, in the help of %s: %v", example[1], c.CommandPath(), err)
			}
			checked++
		}
	}
	if checked < 100 {
		t.Errorf("only %d examples were found", checked)
	}
}
