package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// outputOf runs a command and returns its output.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := Command()
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&out)
	if err := root.Execute(); err != nil {
		t.Fatalf("gracchus %s: %v", strings.Join(args, " "), err)
	}
	return out.String()
}

// The page has each command and each flag, and no line of a help text is taken for a command of roff.
func TestManualPage(t *testing.T) {
	page := outputOf(t, "man")
	plain := strings.NewReplacer(`\-`, "-", `\(aq`, "'", `\fB`, "", `\fR`, "").Replace(page)
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if !c.IsAvailableCommand() { // the help does not list it or its commands
			return
		}
		if !strings.Contains(plain, c.UseLine()) {
			t.Errorf("the page lacks %s", c.UseLine())
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Name != "help" && !strings.Contains(plain, "--"+f.Name) {
				t.Errorf("the page lacks --%s of %s", f.Name, c.CommandPath())
			}
		})
		for _, below := range c.Commands() {
			visit(below)
		}
	}
	for _, c := range Command().Commands() {
		visit(c)
	}
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, ".") && !regexp.MustCompile(`^\.(TH|SH|SS|PP|TP|B|nf|fi)\b`).MatchString(line) || strings.HasPrefix(line, "'") {
			t.Errorf("roff takes this line for a command: %q", line)
		}
	}
}

func TestCompletion(t *testing.T) {
	for shell, has := range map[string]string{"bash": "complete -o default", "zsh": "#compdef gracchus", "fish": "complete -c gracchus"} {
		if script := outputOf(t, "completion", shell); !strings.Contains(script, has) {
			t.Errorf("the script for %s lacks %q", shell, has)
		}
	}
	for _, test := range []struct {
		typed []string
		want  string
	}{
		{[]string{"comp"}, "completion\t"},
		{[]string{"completion", "z"}, "zsh"},
		{[]string{"start", "--log-f"}, "--log-format"},
		{[]string{"start", "--log-format", ""}, "json"},
		{[]string{"start", "--override", "num.part"}, "num.partitions=\t"},
	} {
		if got := outputOf(t, append([]string{"__complete"}, test.typed...)...); !strings.Contains(got, test.want) {
			t.Errorf("%q is completed with %q, want %q", test.typed, got, test.want)
		}
	}
}
