package scripts

import (
	"strings"
	"testing"
)

const failingTests = `package example

import (
	"os"
	"testing"
	"time"
)

func TestSeeded(t *testing.T) {
	t.Log("EXAMPLE_SEED=7")
	t.Run("other", func(t *testing.T) {})
	t.Run("it's (a+b) \"c\" <d> \\e", func(t *testing.T) { t.Errorf("got %q\nwant <b>, with seed %s", "a\\", os.Getenv("EXAMPLE_SEED")) })
}

func TestPanics(t *testing.T) { panic("no leader") }

func TestExits(t *testing.T) {
	t.Log("it gives up")
	os.Exit(3)
}

func TestWaitsForTheReader(t *testing.T) {
	for _, err := os.Stat("seen"); err != nil; _, err = os.Stat("seen") {
		time.Sleep(10 * time.Millisecond)
	}
}
`

func TestFailuresShowTheirCauses(t *testing.T) {
	module := newModule(t, failingTests)
	for _, c := range []struct {
		name, part string
		shows      []string
	}{
		{"a subtest", "go_test . -run Seeded", []string{`got "a\\"`, "want <b>", "Repeat it with: EXAMPLE_SEED=7 go test -count=1 -run '^TestSeeded$/^it"}},
		{"a panic", "go_test . -run Panics", []string{"FAILED: example TestPanics\n", "panic: no leader", "example_test.go:15", "-run '^TestPanics$' .\n"}},
		{"an exit", "go_test . -run Exits", []string{"FAILED: example\n", "it gives up", "Repeat it with: go test -count=1 .\n"}},
		{"the compiler", "go_test . -gcflags=-lang=go1.999", []string{"FAILED: example\n", "go1.999"}},
		{"another command", "bash -c 'echo no tool; false'", []string{"FAILED: first\n    no tool\n  Repeat it with: scripts/test name\n"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			said, _ := bash(t, module, `gotestsum=$PWD/gotestsum part_command="scripts/test name"
part first `+c.part+` >/dev/null
cat "$work/failures"`)
			if n := strings.Count(said, "FAILED: "); n != 1 {
				t.Errorf("%d failures are shown, want 1:\n%s", n, said)
			}
			for _, want := range c.shows {
				if !strings.Contains(said, want) {
					t.Errorf("the output lacks %q:\n%s", want, said)
				}
			}
		})
	}
}

func TestTheShownCommandRepeatsTheFailure(t *testing.T) {
	said, code := bash(t, newModule(t, failingTests), `gotestsum=$PWD/gotestsum
part first go_test . -run Seeded >/dev/null
eval "$(sed -n 's/^  Repeat it with: //p' "$work/failures") -v"`)
	if code != 1 || !strings.Contains(said, "with seed 7") || strings.Contains(said, "TestSeeded/other") {
		t.Errorf("exit code %d, want 1 and only the failed subtest with its seed:\n%s", code, said)
	}
}

// The second test of the part ends only after the first one's failure has been printed. Without that, it runs into its time limit.
func TestAFailureIsShownWhileItsPartRuns(t *testing.T) {
	said, _ := bash(t, newModule(t, failingTests), `gotestsum=$PWD/gotestsum
show_news > >(grep -q 'Repeat it with: .*TestSeeded' && touch seen)
part first go_test . -timeout 1m -run 'Seeded|WaitsForTheReader' >/dev/null
end_background
cat "$work"/parts/*/passed`)
	if !strings.Contains(said, "example TestWaitsForTheReader") {
		t.Errorf("the failure was not shown before the part's end. These tests have passed:\n%s", said)
	}
}

func TestProgress(t *testing.T) {
	said, _ := bash(t, t.TempDir(), `part_count=5
counts_for=2 part first true >/dev/null
part second false >/dev/null
third() { echo '"Action":"pass","Package":"p","Test":"T"' >"$results/events" && show_progress; }
part third third`)
	if want := ", 2 of 5 parts left. Running: third (1 passed)\n"; !strings.Contains(said, want) {
		t.Errorf("the output lacks %q:\n%s", want, said)
	}
}
