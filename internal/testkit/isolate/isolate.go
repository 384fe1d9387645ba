// Package isolate runs a test in a process of its own.
//
// A test that compares two sizes of the heap needs that. The stopped broker of an earlier test can stay in memory for a while.
// If it is freed between the two measurements, their difference is too small. A test that changes its whole process needs it, too.
package isolate

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// childVariable holds the name of the test for which a process was started.
const childVariable = "GRACCHUS_ISOLATED_TEST"

// Rerun runs the calling test in a new process, gives t the result, and returns true. The caller must then return.
// In the new process Rerun returns false, and the test goes on. Each option may change the command before it starts.
func Rerun(t *testing.T, options ...func(*exec.Cmd)) bool {
	t.Helper()
	if os.Getenv(childVariable) == t.Name() {
		return false
	}
	cmd := child(t)
	for _, option := range options {
		option(cmd)
	}
	out, err := cmd.CombinedOutput()
	endedWith := func(result string) bool { return strings.Contains(string(out), "--- "+result+": "+t.Name()+" (") }
	switch {
	case err != nil:
		t.Errorf("the test's own process failed: %v\n%s", err, out)
	case endedWith("SKIP"):
		t.Skipf("%s", out)
	case endedWith("PASS"):
		t.Logf("%s", out)
	default:
		t.Errorf("the test's own process did not run it:\n%s", out)
	}
	return true
}

// child returns the command that runs only t.
func child(t *testing.T) *exec.Cmd {
	levels := strings.Split(t.Name(), "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	args := []string{"-test.v", "-test.run=" + strings.Join(levels, "/"), fmt.Sprint("-test.short=", testing.Short())}
	if deadline, limited := t.Deadline(); limited {
		// The child times out first, so that its stacks are in the output.
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), childVariable+"="+t.Name())
	return cmd
}
