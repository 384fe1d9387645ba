// Package manual has the commands that describe the program to man(1) and to shells.
package manual

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/release"
)

// ManCommand returns the command "man".
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use:                   "man",
		DisableFlagsInUseLine: true,
		Short:                 "Print the manual page",
		Long: `Prints the manual page, which has the help of all commands. The packages
install it.`,
		Example: `  gracchus man | man -l -
  gracchus man >/usr/share/man/man1/gracchus.1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output.Write(cmd.OutOrStdout(), manual(cmd.Root()))
		},
	}
}

// manual returns a page for man(1) with all commands. Cobra's own generator is not used: it makes a page of each command, and reads
// the help texts as Markdown, which loses stars, underscores and angle brackets.
//
// In the page's format, roff, .TH is the title, .SH a heading, .SS a subheading, .PP a paragraph, and .B a bold line.
func manual(root *cobra.Command) string {
	m := &manPage{}
	m.line(".TH %s 1 \"\" \"gracchus %s\" \"User Commands\"", strings.ToUpper(root.Name()), release.Version())
	m.line(".SH NAME")
	m.line("%s \\- %s", root.Name(), roff(root.Short))
	m.line(".SH SYNOPSIS")
	m.line(".B %s", root.Name())
	m.line("COMMAND [ARGUMENT]...")
	if root.Long != "" {
		m.line(".SH DESCRIPTION")
		m.text(root.Long)
	}
	m.line(".SH COMMANDS")
	m.commands(root)
	m.line(".SH EXIT STATUS")
	m.text("0 means success, and 1 a failure, which is described in one line on standard error. " +
		"Commands with other codes list them in their help.")
	return m.String()
}

type manPage struct{ strings.Builder }

func (m *manPage) line(format string, args ...any) { fmt.Fprintf(m, format+"\n", args...) }

// commands writes the help of all commands below parent.
func (m *manPage) commands(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		m.line(".SS %s", roff(c.UseLine()))
		if c.Long != "" {
			m.text(c.Long)
		} else {
			m.text(c.Short + ".")
		}
		c.NonInheritedFlags().VisitAll(m.flag)
		if c.Example != "" {
			m.line(".PP\nExamples:")
			m.verbatim(c.Example)
		}
		m.commands(c)
	}
}

// flag writes the help of a flag as a list item (.TP), with its name in bold (from \fB to \fR).
func (m *manPage) flag(f *pflag.Flag) {
	if f.Hidden || f.Name == "help" {
		return
	}
	value, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	isZero := slices.Contains([]string{"", "[]", "false", "0"}, f.DefValue)
	if !isZero {
		usage += " (default " + f.DefValue + ")"
	}
	m.line(".TP\n\\fB%s\\fR %s", roff(name), roff(value))
	m.line("%s", roff(usage))
}

// text writes a help text. An indented paragraph keeps its line breaks.
func (m *manPage) text(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		m.line(".PP")
		if strings.HasPrefix(paragraph, "  ") {
			m.verbatim(paragraph)
			continue
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			m.line("%s", roff(line))
		}
	}
}

// verbatim writes lines that man must not reflow. .nf turns the reflow off, and .fi on again.
func (m *manPage) verbatim(text string) {
	m.line(".PP\n.nf")
	for line := range strings.SplitSeq(text, "\n") {
		m.line("%s", roff(line))
	}
	m.line(".fi")
}

// roff escapes a line of text, so that man shows its ASCII characters and not typographic ones. A line that begins with a dot
// would be a command, so it gets the invisible character \& in front.
func roff(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`).Replace(line)
	if strings.HasPrefix(line, ".") {
		line = `\&` + line
	}
	return line
}
