package manual

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// shell is a bash with its own network, processes and /tmp. So pages can use the default ports at the same time, and
// all that they start ends with the shell.
type shell struct {
	process *harness.Process
	input   io.Writer
	steps   string        // the folder with the text, the output and the exit code of each step
	inside  string        // that folder as the shell sees it
	limit   time.Duration // for one step
}

// enter prepares the namespaces. $1 becomes /tmp, and $2 is the program. Both may be in the machine's /tmp.
// The reader's folder is a file system of its own, because gracchus doctor warns if the machine's disk is almost full.
// An overlay covers that tmpfs, because doctor also warns of a tmpfs.
const enter = `mkdir "$1/.bin" "$1/.steps" "$1/reader"
touch "$1/.bin/gracchus"
mount --bind "$2" "$1/.bin/gracchus"
mount --rbind "$1" /tmp
ip link set lo up
hostname localhost
mount -t tmpfs -o size=4g,mode=755 tmpfs /tmp/reader
mkdir /tmp/reader/{lower,upper,work}
mount -t overlay -o lowerdir=/tmp/reader/lower,upperdir=/tmp/reader/upper,workdir=/tmp/reader/work overlay /tmp/reader
cd /tmp/reader
echo entered
exec bash`

func startShell(t *testing.T) *shell {
	t.Helper()
	for _, tool := range []string{"kcat", "curl", "openssl", "ip"} {
		harness.Fetch(t, tool)
	}
	folder := shellFolder(t)
	cmd := unshared(t, enter, folder, harness.Binary(t))
	cmd.Env = []string{"PATH=/tmp/.bin:" + os.Getenv("PATH") + ":/usr/sbin:/sbin", "HOME=/tmp/reader", "LANG=C.UTF-8"}
	return attach(t, cmd, shell{steps: filepath.Join(folder, ".steps"), inside: "/tmp/.steps", limit: 2 * time.Minute})
}

// unshared returns a command that runs a script with its own network, processes and mounts.
func unshared(t *testing.T, script string, args ...string) *exec.Cmd {
	t.Helper()
	namespaces := []string{"--net", "--uts", "--pid", "--mount-proc", "--fork", "--kill-child"}
	if os.Geteuid() != 0 {
		namespaces = append(namespaces, "--user", "--map-root-user")
	}
	if said, err := exec.Command("unshare", append(namespaces, "true")...).CombinedOutput(); err != nil {
		t.Skipf("this needs root or user namespaces: %v: %s", err, said)
	}
	return exec.Command("unshare", slices.Concat(namespaces, []string{"bash", "-ec", script, "bash"}, args)...)
}

// shellFolder returns a temporary folder for a shell that starts after this call.
func shellFolder(t *testing.T) string {
	folder := t.TempDir()
	t.Cleanup(func() { // the kernel ends the namespace's processes after the shell, so a broker may still write for a moment
		poll.UntilNil(t, "the folder is removed", func() error { return os.RemoveAll(folder) })
	})
	return folder
}

// attach starts a command that prints "entered" and becomes a bash. It completes sh with that process.
func attach(t *testing.T, cmd *exec.Cmd, sh shell) *shell {
	t.Helper()
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	sh.process, sh.input = harness.StartProcess(t, "the shell", cmd), input
	sh.process.WaitFor("^entered$", time.Minute)
	// With -m, jobs get signals as in a terminal. The trap notices a failure that is not the last command of its step.
	if _, err := fmt.Fprintln(input, "set -m -o pipefail; trap 'step_code=$?' ERR"); err != nil {
		t.Fatal(err)
	}
	return &sh
}

// run runs step number i to its end.
func (sh *shell) run(i int, text string) error {
	if err := sh.send(i, text, "%s"); err != nil {
		return err
	}
	return sh.await("the command did not end", func() bool { return sh.result(i).ended })
}

var (
	startsBroker  = regexp.MustCompile(`\b(gracchus|go run \.) (start|local)\b`)
	servesClients = regexp.MustCompile(`msg=ready |"msg":"ready"|The cluster is ready`)
)

// leaveRunning starts step number i as if in another terminal, so it is not a job of this shell. It waits until
// a broker serves clients.
func (sh *shell) leaveRunning(i int, text string) error {
	if err := sh.send(i, text, "(%s) & disown"); err != nil || !startsBroker.MatchString(text) {
		return err
	}
	var r result
	err := sh.await("the broker was not ready", func() bool {
		r = sh.result(i)
		return r.ended || servesClients.MatchString(r.stdout+r.stderr)
	})
	if r.ended {
		return fmt.Errorf("it should keep running, but exited with %d", r.code)
	}
	return err
}

// send gives a step to the shell. The format has a %s for the commands that run the step and record its result.
func (sh *shell) send(i int, text, format string) error {
	if err := os.WriteFile(filepath.Join(sh.steps, fmt.Sprint(i, ".sh")), []byte(text+"\n"), 0o644); err != nil {
		return err
	}
	record := fmt.Sprintf(`step_code=0; . %[1]s.sh </dev/null >%[1]s.out 2>%[1]s.err; echo $(($? ? $? : step_code)) >%[1]s.code`,
		filepath.Join(sh.inside, fmt.Sprint(i)))
	_, err := fmt.Fprintf(sh.input, format+"\n", record)
	return err
}

func (sh *shell) await(failure string, done func() bool) error {
	isDone := false
	poll.Within(sh.limit).Reaches(func() bool {
		isDone = done()
		return isDone || sh.process.Ended()
	})
	switch {
	case isDone:
		return nil
	case sh.process.Ended():
		return errors.New("the shell has ended")
	}
	return fmt.Errorf("%s within %v", failure, sh.limit)
}

// result is what a step has done so far.
type result struct {
	ended          bool
	code           int
	stdout, stderr string
}

func (sh *shell) result(i int) result {
	content := func(extension string) string {
		content, _ := os.ReadFile(filepath.Join(sh.steps, fmt.Sprint(i, extension))) // the shell may not have created it yet
		return string(content)
	}
	code, err := strconv.Atoi(strings.TrimSpace(content(".code"))) // first, so that the output is complete if the step has ended
	return result{ended: err == nil, code: code, stdout: content(".out"), stderr: content(".err")}
}
