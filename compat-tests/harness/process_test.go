package harness

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// TestLongLine lets a process write a line that is longer than the stored part. Kafka writes
// such lines for requests with 10,000 partitions. The harness must also read the following
// lines, because a process blocks if its output is not read.
func TestLongLine(t *testing.T) {
	p := start(t, "a process", exec.Command("bash", "-c", `echo before; head -c 3000000 /dev/zero | tr '\0' x; echo; echo after`))
	p.WaitFor("^after$", 20*time.Second)
	lines := strings.Split(p.Output(), "\n")
	if len(lines) != 3 || lines[0] != "before" || len(lines[1]) != longestLine || lines[1] != strings.Repeat("x", longestLine) {
		t.Errorf("%d lines were kept, the second with %d bytes; want 3 and %d", len(lines), len(lines[1]), longestLine)
	}
}

// TestNothingIsLeftBehind kills a test process, as Ctrl-C does. The processes that it started
// must end, too.
func TestNothingIsLeftBehind(t *testing.T) {
	const variable = "HARNESS_TO_BE_KILLED"
	if os.Getenv(variable) != "" {
		p := start(t, "a process", exec.Command("sleep", "600"))
		fmt.Println("started", p.Pid())
		select {}
	}
	test := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	test.Env = append(os.Environ(), variable+"=1")
	out, err := test.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := test.Start(); err != nil {
		t.Fatal(err)
	}
	pid := 0
	for lines := bufio.NewScanner(out); pid == 0 && lines.Scan(); {
		fmt.Sscanf(lines.Text(), "started %d", &pid)
	}
	test.Process.Kill()
	test.Wait()
	if pid == 0 {
		t.Fatal("the test process has started no process")
	}
	hasEnded := func() bool { return syscall.Kill(pid, 0) != nil || isZombie(pid) }
	if !poll.Within(20 * time.Second).Reaches(hasEnded) {
		syscall.Kill(pid, syscall.SIGKILL)
		t.Fatal("a process is still running after the test that started it")
	}
}

// isZombie reports whether a process has ended, but its parent has not waited for it.
func isZombie(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && strings.Contains(string(stat), ") Z ")
}
