package manual

import (
	"fmt"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/yuin/goldmark/ast"
	"mvdan.cc/sh/v3/syntax"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestFlags checks that the commands and flags exist which the pages name, in blocks and in sentences.
// This covers the commands that no test runs.
func TestFlags(t *testing.T) {
	p := program{harness.Binary(t), map[string]string{}}
	for _, page := range allPages(t) {
		check := func(line int, text string) {
			for _, c := range callsIn(text) {
				if err := p.check(c.words); err != nil {
					t.Errorf("%s:%d: %s: %v", page.Path, line+c.line, strings.Join(c.words, " "), err)
				}
			}
		}
		for _, block := range page.Fenced() {
			if block.Language == "sh" {
				check(block.Line, block.Text)
			}
		}
		page.Walk(func(node ast.Node) {
			if node.Kind() == ast.KindCodeSpan {
				check(page.Line(node.Pos()), strings.ReplaceAll(textOf(page, node), "\n", " "))
			}
		})
	}
}

// call is a simple command of the shell.
type call struct {
	line  int      // from 0
	words []string // "?" stands for a word that begins with a quote or a variable
}

func callsIn(text string) (calls []call) {
	script, err := parseShell(text)
	if err != nil { // a synopsis
		for i, line := range strings.Split(text, "\n") {
			calls = append(calls, call{i, strings.Fields(line)})
		}
		return calls
	}
	syntax.Walk(script, func(node syntax.Node) bool {
		if command, ok := node.(*syntax.CallExpr); ok {
			c := call{line: int(command.Pos().Line()) - 1}
			for _, word := range command.Args {
				if first, ok := word.Parts[0].(*syntax.Lit); ok {
					c.words = append(c.words, first.Value)
				} else {
					c.words = append(c.words, "?")
				}
			}
			calls = append(calls, c)
		}
		return true
	})
	return calls
}

// program knows the commands and flags of gracchus from its help.
type program struct {
	binary string
	helps  map[string]string
}

// help returns the help of a command, or "" if there is no such command.
func (p program) help(command ...string) string {
	key := strings.Join(command, " ")
	if _, known := p.helps[key]; !known {
		out, _ := exec.Command(p.binary, append([]string{"help"}, command...)...).Output()
		p.helps[key] = string(out)
	}
	return p.helps[key]
}

// hasCommands reports whether a command has other commands below it.
func (p program) hasCommands(command []string) bool {
	return strings.Contains(p.help(command...), " [command]\n")
}

var (
	commandName = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagName    = regexp.MustCompile(`^\[?(--[a-z][\w.-]*\w|-[a-zA-Z])`)
)

// arguments returns the words after "gracchus". The program may follow another one, such as sudo or "docker exec". There,
// "gracchus" can also be a user or a container, so it counts only before a command.
func (p program) arguments(words []string) []string {
	for i, word := range words {
		if path.Base(word) != "gracchus" {
			continue
		}
		if i == 0 || i+1 < len(words) && commandName.MatchString(words[i+1]) && p.help(words[i+1]) != "" {
			return words[i+1:]
		}
	}
	return nil
}

// check returns an error if the words call gracchus with a command or a flag that it lacks.
func (p program) check(words []string) error {
	args := p.arguments(words)
	var command []string
	for len(args) > 0 && !flagName.MatchString(args[0]) && p.hasCommands(command) {
		if !commandName.MatchString(args[0]) {
			return nil // a placeholder stands for the command
		}
		command, args = append(command, args[0]), args[1:]
		if p.help(command...) == "" {
			return fmt.Errorf("there is no command %q", strings.Join(command, " "))
		}
	}
	if slices.Contains(command, "kafka-tool") { // it takes the flags of Kafka's tools
		return nil
	}
	_, flags, _ := strings.Cut(p.help(command...), "\nFlags:\n")
	for _, arg := range args {
		if arg == "--" {
			break
		}
		match := flagName.FindStringSubmatch(arg)
		if match != nil && !regexp.MustCompile(`(?m)^ {2,6}(-\w, )?`+regexp.QuoteMeta(match[1])+`[ ,\[]`).MatchString(flags) {
			return fmt.Errorf("%q has no flag %s", strings.Join(append([]string{"gracchus"}, command...), " "), match[1])
		}
	}
	return nil
}

func TestWrongFlagsFail(t *testing.T) {
	p := program{harness.Binary(t), map[string]string{}}
	for text, want := range map[string]string{
		"gracchus consume a -e --offset -3 --format=json -b b:1 | grep --count a": "",

		"sudo -u gracchus ls --all":                           "",
		"gracchus consume a --from":                           "no flag --from",
		"gracchus consume a -z":                               "no flag -z",
		"gracchus topic create a [--nothing N] (or so)":       "no flag --nothing",
		"echo a | sudo -u gracchus ./gracchus produce --exit": "no flag --exit",
		"a=$(gracchus group nothing)":                         `no command "group nothing"`,
	} {
		var got string
		for _, c := range callsIn(text) {
			if err := p.check(c.words); err != nil {
				got = err.Error()
			}
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: the error is %q, want %q", text, got, want)
		}
	}
}
