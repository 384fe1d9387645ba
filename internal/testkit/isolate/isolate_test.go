package isolate

import (
	"os"
	"strings"
	"testing"
)

// leftover stands for what an earlier test leaves in its process.
var leftover bool

func TestEarlierTestsLeaveNothing(t *testing.T) {
	t.Run("earlier", func(*testing.T) { leftover = true })
	t.Run("later (a+b)", func(t *testing.T) {
		if Rerun(t) {
			return
		}
		if leftover {
			t.Error("an earlier test has run in this process")
		}
	})
}

func TestResultReachesTheParent(t *testing.T) {
	const endVariable = "ISOLATED_TEST_ENDS_BY"
	if how := os.Getenv(endVariable); how != "" {
		if !Rerun(t) {
			endBy(t, how)
		}
		return
	}
	for how, want := range map[string]struct{ result, text string }{
		"return": {"PASS", "the child has run"},
		"skip":   {"SKIP", "the child skips"},
		"error":  {"FAIL", "the child fails"},
		"panic":  {"FAIL", "the child panics"},
		"exit":   {"FAIL", "did not run it"},
	} {
		parent := child(t)
		parent.Env = append(os.Environ(), endVariable+"="+how)
		out, err := parent.CombinedOutput()
		if (err != nil) != (want.result == "FAIL") {
			t.Errorf("%s: error %v, want the result %s", how, err, want.result)
		}
		// The lines of the child are indented, so only the parent's result begins a line.
		if !strings.Contains(string(out), "\n--- "+want.result) || !strings.Contains(string(out), want.text) {
			t.Errorf("%s: want %+v in the output:\n%s", how, want, out)
		}
	}
}

func endBy(t *testing.T, how string) {
	t.Log("the child has run")
	switch how {
	case "skip":
		t.Skip("the child skips")
	case "error":
		t.Error("the child fails")
	case "panic":
		panic("the child panics")
	case "exit":
		os.Exit(0)
	}
}
