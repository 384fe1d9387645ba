package kafkatests

import (
	"fmt"
	"strings"
	"testing"
)

// notRun takes the place of the text of a failure for a test that must not run.
const notRun = "(not run)"

// A knownFailure is a line of known-failures.txt.
type knownFailure struct {
	reason    string
	text      string // a part of the failure
	sometimes bool   // the test may pass
}

// parseKnown returns the known failures by the names of their tests. The head of known-failures.txt describes the format.
func parseKnown(file string) (map[string]knownFailure, error) {
	known := map[string]knownFailure{}
	reason := ""
	for line := range strings.Lines(file) {
		indented := strings.HasPrefix(line, " ")
		switch line = strings.TrimSpace(line); {
		case line == "" || strings.HasPrefix(line, "#"):
			reason = ""
		case !indented:
			reason = strings.TrimSpace(reason + " " + line)
		default:
			name, text, _ := strings.Cut(line, ": ")
			text, sometimes := strings.CutPrefix(text, "(sometimes) ")
			if _, twice := known[name]; twice {
				return nil, fmt.Errorf("%s is listed twice", name)
			}
			if reason == "" || text == "" {
				return nil, fmt.Errorf("%s needs a reason above it, and a part of its failure after a colon", name)
			}
			known[name] = knownFailure{reason, text, sometimes}
		}
	}
	return known, nil
}

// A verdict says what the result of a test means for the run.
type verdict string

const (
	passed        verdict = "passed"
	passedLater   verdict = "passed when repeated"
	failedAsKnown verdict = "failed as known"
	passedThough  verdict = "passed, but listed in known-failures.txt"
	leftOut       verdict = "not run"
	failed        verdict = "FAILED"
)

// judge runs a test. try returns its failure, or "". Many of Kafka's tests give the broker only a
// second or two, so a test that fails in an unknown way gets further attempts.
func judge(known knownFailure, attempts int, try func() string) verdict {
	if known.text == notRun {
		return leftOut
	}
	for attempt := range attempts {
		failure, listed := try(), known.text != ""
		switch {
		case listed && !known.sometimes && failure == "":
			return passedThough
		case listed && strings.Contains(failure, known.text):
			return failedAsKnown
		case failure == "" && attempt == 0:
			return passed
		case failure == "":
			return passedLater
		}
	}
	return failed
}

func TestJudge(t *testing.T) {
	unknown, always, sometimes := knownFailure{}, knownFailure{text: "no metric"}, knownFailure{text: "no metric", sometimes: true}
	for _, c := range []struct {
		known    knownFailure
		failures []string // one for each attempt that must happen
		want     verdict
	}{
		{unknown, []string{""}, passed},
		{unknown, []string{"timeout", ""}, passedLater},
		{unknown, []string{"timeout", "timeout"}, failed},
		{always, []string{"error: no metric"}, failedAsKnown},
		{always, []string{"timeout", "no metric"}, failedAsKnown},
		{always, []string{"timeout", "timeout"}, failed},
		{always, []string{""}, passedThough},
		{sometimes, []string{""}, passed},
		{sometimes, []string{"no metric"}, failedAsKnown},
		{sometimes, []string{"timeout", "timeout"}, failed},
		{knownFailure{text: notRun}, nil, leftOut},
	} {
		tried := 0
		got := judge(c.known, 2, func() string {
			tried++
			return c.failures[tried-1]
		})
		if got != c.want || tried != len(c.failures) {
			t.Errorf("known as %+v, failures %q: %s after %d attempts, want %s", c.known, c.failures, got, tried, c.want)
		}
	}
}

func TestParseKnown(t *testing.T) {
	known, err := parseKnown("# comment\n\nTwo\nlines.\n  A/b: (sometimes) expected: <1>\n")
	if want := (knownFailure{"Two lines.", "expected: <1>", true}); err != nil || len(known) != 1 || known["A/b"] != want {
		t.Errorf("got %v, %v, want A/b with %v", known, err, want)
	}
	for _, file := range []string{"Reason.\n\n  A/b: text\n", "Reason.\n  A/b\n", "Reason.\n  A/b: text\n  A/b: text\n"} {
		if _, err := parseKnown(file); err == nil {
			t.Errorf("%q is accepted", file)
		}
	}
}
