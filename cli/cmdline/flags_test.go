package cmdline

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func parsed(t *testing.T, args ...string) (*cobra.Command, *strings.Builder) {
	t.Helper()
	var out strings.Builder
	cmd := WithJSON(WithYes(&cobra.Command{}))
	cmd.SetIn(strings.NewReader("yes\n"))
	cmd.SetOut(&out)
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	return cmd, &out
}

func TestPrintResult(t *testing.T) {
	for flag, want := range map[string]string{"--json": "\"a<b\"\n", "--json=false": "text"} {
		cmd, out := parsed(t, flag)
		err := PrintResult(cmd, "a<b", func() error {
			_, err := out.WriteString("text")
			return err
		})
		if err != nil || out.String() != want {
			t.Errorf("%s prints %q and %v, want %q", flag, out, err, want)
		}
	}
}

// The input of a script is no answer.
func TestQuestionsWithoutTerminal(t *testing.T) {
	cmd, _ := parsed(t)
	if err := Confirm(cmd, "Delete?"); err != nil {
		t.Errorf("Confirm returns %v", err)
	}
	if err := Agree(cmd, "Replace %d?", 3); err == nil || err.Error() != "nothing has changed. Replace 3? Add --yes if you agree" {
		t.Errorf("Agree without --yes returns %v", err)
	}
	cmd, _ = parsed(t, "-y")
	if err := Agree(cmd, "Replace?"); err != nil {
		t.Errorf("Agree with --yes returns %v", err)
	}
}

func TestSpansFlag(t *testing.T) {
	if got, err := SpansFlag("retry", []string{"1s", " 1us", "1d"}); err != nil || got != "1000,1,86400000" {
		t.Errorf("got %q and %v", got, err)
	}
	if _, err := SpansFlag("retry", []string{"1s", "soon"}); err == nil || !strings.HasPrefix(err.Error(), `--retry: "soon"`) {
		t.Errorf("got %v, want an error about the second span", err)
	}
}
