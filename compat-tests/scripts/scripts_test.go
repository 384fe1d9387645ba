// Package scripts tests how scripts/test selects, shows and judges its parts, and when the scripts install packages.
package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// bash runs commands in a folder, after the functions of scripts/test. It returns their output and exit code.
func bash(t *testing.T, dir, commands string, env ...string) (string, int) {
	t.Helper()
	const prepare = `set -uo pipefail
for file in common.sh test/{selection,parts,go,commands}.sh; do . "$1/scripts/lib/$file"; done
work=$2 compat_flags=
`
	cmd := exec.Command("bash", "-c", prepare+commands, "test", harness.Repository(), t.TempDir())
	cmd.Dir, cmd.Env = dir, append(append(os.Environ(), "CI="), env...)
	said, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(said), cmd.ProcessState.ExitCode()
}

func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

const exampleTests = `package example

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T) {}
func TestFails(t *testing.T)  { t.Error("got 1, want 2") }
func TestExits(t *testing.T)  { os.Exit(3) }
func TestSkips(t *testing.T)  { t.Run("a \"case\"", func(t *testing.T) { t.Skip("this needs root") }) }
func TestPartly(t *testing.T) { t.Log("NOT TESTED: power failures") }
`

// newModule returns the folder of a Go module with these tests. It also has gotestsum.
func newModule(t *testing.T, tests string) string {
	t.Helper()
	module := t.TempDir()
	write(t, module, map[string]string{"go.mod": "module example\n\ngo 1.26\n", "example_test.go": tests})
	if said, code := bash(t, module, `go_tool tools gotest.tools/gotestsum "$PWD"`); code != 0 {
		t.Fatal(said)
	}
	return module
}

func TestResultsOfParts(t *testing.T) {
	module := newModule(t, exampleTests)
	const end = `wait_for "$!"; waited=$?; sum_up; exit $((waited + $?))` // each of the two must notice a failure
	for _, c := range []struct {
		name, part, ci string
		code           int
		shows          []string
	}{
		{"a test passes", "go_test . -run Passes", "true", 0, []string{"\n2 passed, 0 failed\n", " s, processor "}},
		{"a test fails", "go_test . -run 'Passes|Fails'", "", 2, []string{"== all failures\n\nFAILED: example TestFails\n", "\n2 passed, 1 failed\n"}},
		{"a test exits", "go_test . -run 'Passes|Exits'", "", 2, []string{"FAILED"}},
		{"no test runs", "go_test . -run Typo", "", 2, []string{"no test has run"}},
		{"a test skips", "go_test . -run Skips", "", 0, []string{"== NOT TESTED\nthis needs root\n    example TestSkips/a_"}},
		{"a test skips in CI", "go_test . -run Skips", "true", 2, []string{"CI=true forbids"}},
		{"cases are left out", "go_test . -run Partly", "", 0, []string{"== NOT TESTED\npower failures\n    some cases of example TestPartly"}},
		{"cases are left out in CI", "go_test . -run Partly", "true", 2, []string{"CI=true forbids"}},
		{"a command fails", "false", "", 2, []string{"\n1 passed, 1 failed\n"}},
		{"the part is killed", "kill -KILL 0", "", 2, []string{"second: its process was killed"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			said, code := bash(t, module, "gotestsum=$PWD/gotestsum\npart first true\nin_background part second "+c.part+"\n"+end, "CI="+c.ci)
			if code != c.code {
				t.Errorf("exit code %d, want %d:\n%s", code, c.code, said)
			}
			for _, want := range c.shows {
				if !strings.Contains(said, want) {
					t.Errorf("the output lacks %q:\n%s", want, said)
				}
			}
		})
	}
}

func TestEachPartIsClaimedOnce(t *testing.T) {
	const sequences = `for _ in 1 2 3; do (for name in a b c; do ! claim $name || echo $name; done) & done | sort`
	if said, _ := bash(t, t.TempDir(), sequences); said != "a\nb\nc\n" {
		t.Errorf("three sequences claimed %q, want each part once", said)
	}
	if said, code := bash(t, t.TempDir(), `work=$work/missing; claim a`); code != 0 {
		t.Errorf("an error of the file system left out a part: %s", said)
	}
}

func TestOnlyRootOnDebianInstalls(t *testing.T) {
	for _, c := range []struct {
		name, user, isDebian, shows string
		code                        int
	}{
		{"root on Debian", "0", "true", "RAN apt-get install", 0},
		{"another user", "1000", "true", "only root can install it, with apt-get install kcat", 3},
		{"another system", "0", "false", "this is not Debian", 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			bin := t.TempDir()
			write(t, bin, map[string]string{
				"id": "#!/bin/sh\necho " + c.user, "apt-get": "#!/bin/sh\necho RAN apt-get $*", "sudo": "#!/bin/sh\necho RAN sudo $*",
			})
			said, code := bash(t, bin, "is_debian() { "+c.isDebian+"; }\ninstall_package kcat", "PATH="+bin+":"+os.Getenv("PATH"))
			if code != c.code || !strings.Contains(said, c.shows) || strings.Contains(said, "RAN") != (c.code == 0) {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, c.code, c.shows, said)
			}
		})
	}
}

func TestOwnSettingsDoNotReachTheTests(t *testing.T) {
	bin := t.TempDir()
	write(t, bin, map[string]string{"go": "#!/bin/sh\nenv", "uname": "#!/bin/sh\necho Darwin"}) // on macOS, scripts/test only calls go test
	for _, script := range []string{"scripts/test", "scripts/torture cluster"} {
		said, _ := bash(t, harness.Repository(), script+" | grep -F own-value | cut -d= -f1 | sort -u", "PATH="+bin+":"+os.Getenv("PATH"),
			"GRACCHUS_BOOTSTRAP_SERVER=own-value", "GRACCHUS_COMMAND_CONFIG=own-value", "AWS_PROFILE=own-value", "KAFKA_OPTS=own-value",
			"JAVA_TOOL_OPTIONS=-Dhttps.proxyHost=own-value", "GRACCHUS_CACHE=own-value", "KAFKA_LOG_LEVEL=own-value")
		if want := "GRACCHUS_CACHE\nKAFKA_LOG_LEVEL\nMAVEN_OPTS\n"; said != want {
			t.Errorf("the tests of %s get the variables\n%swant\n%s", script, said, want)
		}
	}
}

func TestUsage(t *testing.T) {
	for _, c := range []struct {
		name, command, shows string
		code                 int
	}{
		{"help", "scripts/test --help", "runs only these parts", 0},
		{"from another folder", "cd scripts && ./test typo", "runs only these parts", 2},
		{"a space in TMPDIR", "TMPDIR='/my tmp' scripts/test typo", "choose another TMPDIR", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			if said, code := bash(t, harness.Repository(), c.command); code != c.code || !strings.Contains(said, c.shows) {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, c.code, c.shows, said)
			}
		})
	}
}

func TestCDPATH(t *testing.T) {
	said, code := bash(t, harness.Repository(), "CDPATH=. scripts/test typo")
	if code != 2 || !strings.HasPrefix(said, `test: there is no part "typo"`) {
		t.Errorf("exit code %d, want 2 and an error about the part:\n%s", code, said)
	}
}
