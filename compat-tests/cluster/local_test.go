package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestLocalCluster tries fail-over with `gracchus local`, by the commands that it prints.
func TestLocalCluster(t *testing.T) {
	t.Parallel()
	first, dir := consecutivePorts(t, 4), t.TempDir()
	command := func(line string) *exec.Cmd {
		cmd := exec.Command(harness.Binary(t), strings.Fields(line)...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GRACCHUS_BOOTSTRAP_SERVER="+address(first+1), "TMPDIR=/tmp")
		return cmd
	}
	run := func(line, input string) string {
		t.Helper()
		cmd := command(line)
		cmd.Stdin = strings.NewReader(input)
		return harness.Run(t, 2*time.Minute, cmd)
	}
	refused := func(line, want string) {
		t.Helper()
		if said, err := command(line).CombinedOutput(); err == nil || !strings.Contains(string(said), want) {
			t.Errorf("%s: error %v, output %s; want %q", line, err, said, want)
		}
	}
	prints := func(line string, done func(said string) bool) {
		t.Helper()
		upTo(2*time.Minute).Until(t, line, func() bool {
			said, err := command(line).Output()
			return err == nil && done(string(said))
		})
	}
	inSync := func() {
		t.Helper()
		prints("topic describe orders", func(said string) bool { return strings.Count(said, ",") == 4 }) // three replicas, three in sync
	}
	local := fmt.Sprint("local --override metrics.listener=127.0.0.1:0 --port ", first)
	refused("local status", "no cluster runs")
	refused(local+" --override num.partitions=many", "num.partitions")
	p := harness.StartProcess(t, "gracchus local", command(local))
	p.WaitFor("Ctrl-C stops all", 2*time.Minute)
	refused(local, "already")
	refused(local+" --dir other", "--port chooses others")
	refused("local stop 4", "1 to 3")
	refused("local start 2", "runs already")
	prints("cluster", func(said string) bool { return strings.Count(said, "127.0.0.1") == 3 })
	run("topic create orders", "")
	inSync()
	run("produce orders", "before\n")

	run(p.WaitFor("Crash a broker +gracchus (.*)", time.Second)[1], "")
	p.WaitFor("broker 1 has ended without a clean shutdown", time.Minute)
	p.WaitFor("broker [23] is the controller", 2*time.Minute)
	prints("topic describe orders", func(said string) bool { return strings.Count(said, ",") == 3 })
	run("produce orders", "after\n")
	if status := run("local status", ""); !strings.HasPrefix(status, "1\tstopped") || strings.Count(status, "\trunning\t") != 2 || !strings.Contains(status, "http://127.0.0.1:") {
		t.Errorf("status:\n%s", status)
	}
	run(p.WaitFor("Start it again +gracchus (.*)", time.Second)[1], "")
	inSync()
	run(p.WaitFor("Stop a broker +gracchus (.*)", time.Second)[1], "")
	p.WaitFor("broker 1 has stopped", time.Minute)
	if err := p.Signal(syscall.SIGINT, 2*time.Minute); err != nil || strings.Count(p.Output(), "has stopped") != 3 {
		t.Errorf("after Ctrl-C: error %v\n%s", err, p.Output())
	}

	// The records stay, and no broker outlives the command.
	p = harness.StartProcess(t, "gracchus local", command(local))
	p.WaitFor("Ctrl-C stops all", 2*time.Minute)
	prints("consume orders --exit", func(said string) bool { return said == "before\nafter\n" })
	if socket, err := os.Readlink(filepath.Join(dir, "gracchus-local", "control")); err == nil {
		defer os.RemoveAll(filepath.Dir(socket))
	}
	pids := strings.Split(strings.TrimSpace(run("local status", "")), "\n")
	p.Kill()
	for _, line := range pids {
		upTo(time.Minute).Until(t, "the broker has ended: "+line, func() bool {
			cmdline, _ := os.ReadFile("/proc/" + line[strings.LastIndexByte(line, '\t')+1:] + "/cmdline") // empty for a zombie
			return len(cmdline) == 0
		})
	}
}
