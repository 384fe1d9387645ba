package compat

import (
	"os/exec"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// A librdkafka worker sends the leader nothing during a job. It keeps a job that outlasts the lock and the
// broker's limit for idle connections. A frozen worker loses its job.
func TestSessionLocksLastWhileTheWorkerLives(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{Properties: []string{
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "connections.max.idle.ms=8000",
		"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=500",
		"group.share.min.session.timeout.ms=1000", "group.share.session.timeout.ms=10000",
		"group.share.min.record.lock.duration.ms=1000", "group.share.record.lock.duration.ms=2000",
	}})
	runCommands(t, b, `gracchus group create-queue workers --topic jobs --lock session
printf '3600\n16\n' | gracchus produce jobs`)
	start := func(name string) *harness.Process {
		return harness.StartProcess(t, name, exec.Command(harness.Fetch(t, "python"), "clients/long_jobs.py", b.Addr))
	}
	frozen := start("the frozen worker")
	frozen.WaitFor("^began 0, delivery 1$", time.Minute)
	busy := start("the busy worker")
	busy.WaitFor("^began 1, delivery 1$", time.Minute)
	frozen.Pause()
	if result := busy.WaitFor("^acknowledged 1: (.*)$", time.Minute)[1]; result != "[None]" {
		t.Fatalf("the acknowledgement of the long job has the result %s", result)
	}
	busy.WaitFor("^began 0, delivery 2$", time.Minute)
}
