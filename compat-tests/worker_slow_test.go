package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func workerPath(elements ...string) string {
	return filepath.Join(append([]string{harness.Repository(), "examples", "worker"}, elements...)...)
}

func TestSlowWorkerGo(t *testing.T) {
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "worker")
	harness.Run(t, 10*time.Minute, exec.Command("go", "-C", workerPath(), "build", "-o", binary, "."))
	testSlowWorker(t, "timed", binary)
}

// The Java and Python workers use the libraries of examples/half, which has the same versions.
func TestSlowWorkerJava(t *testing.T) {
	t.Parallel()
	java := harness.CompileJava(t, "half-java", "-Xlint:all,-path", "-Werror", workerPath("java", "Worker.java"))
	testSlowWorker(t, "timed", java.Command("Worker").Args...)
}

func TestSlowWorkerPython(t *testing.T) {
	t.Parallel()
	testSlowWorker(t, "session", harness.Fetch(t, "half-python"), workerPath("python", "worker.py"))
}

// testSlowWorker gives a worker a job that outlasts its lock, and then another job. Each must run once.
// A third job arrives while the worker stops. It must not count as failed.
func testSlowWorker(t *testing.T, lock string, program ...string) {
	b := harness.StartGracchus(t, harness.Options{Properties: []string{
		"offsets.topic.num.partitions=1", "group.share.min.record.lock.duration.ms=1000", "group.share.record.lock.duration.ms=3000",
	}})
	runCommands(t, b, `gracchus group create-queue workers --topic jobs --retry 10m
gracchus config alter group workers --add-config gracchus.lock=`+lock+`
echo 'slow a' | gracchus produce jobs`)
	cmd := exec.Command(program[0], program[1:]...)
	cmd.Env = append(os.Environ(), "BROKERS="+b.Addr)
	worker := harness.StartProcess(t, "the worker", cmd)
	worker.WaitFor("^done slow a$", time.Minute)
	runCommands(t, b, "echo last | gracchus produce jobs")
	worker.WaitFor("^done last$", time.Minute)
	poller.Until(t, "the worker polls again", func() bool {
		return !strings.Contains(runCommands(t, b, "gracchus group peek workers --json"), `"offset"`)
	})
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	runCommands(t, b, "echo late | gracchus produce jobs")
	_ = worker.Wait("after the signal", time.Minute) // the JVM's exit code names the signal
	if out := worker.Output(); strings.Count(out, "done slow a") != 1 || strings.Count(out, "done last") != 1 || strings.Contains(out, "acknowledgement failed") {
		t.Fatalf("a job has run twice, or has lost its lock:\n%s", out)
	}
	if jobs := runCommands(t, b, "gracchus group peek workers --json"); strings.Contains(jobs, `"waiting"`) {
		t.Errorf("a job that has not run waits for a retry:\n%s", jobs)
	}
}
