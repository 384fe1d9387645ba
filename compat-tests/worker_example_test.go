package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestWorkerExample runs the worker of docs/guides/queues.md on the queue that the page creates. A job fails
// three times, becomes a dead letter, and is sent back.
func TestWorkerExample(t *testing.T) {
	t.Parallel()
	page := harness.Page(t, "docs/guides/queues.md").Fenced()
	shown := slices.IndexFunc(page, func(block harness.Block) bool { return block.Language == "go" })
	source, err := os.ReadFile(filepath.Join(harness.Repository(), "examples/worker/main.go"))
	if shown < 0 || !strings.Contains(strings.ReplaceAll(string(source), "\n\t", "\n"), page[shown].Text+"\n") {
		t.Fatalf("the code in docs/guides/queues.md is not that of examples/worker: %v", err)
	}
	binary := filepath.Join(t.TempDir(), "worker")
	harness.Run(t, 10*time.Minute, exec.Command("go", "-C", harness.Repository(), "build", "-o", binary, "./examples/worker"))

	b := harness.StartGracchus(t, harness.Options{Properties: []string{"offsets.topic.num.partitions=1"}})
	blocks := shellBlocks(t, "docs/guides/queues.md")
	create, addRetries := blocks[0], blocks[1]
	runDocumented(t, b, create+"\n"+addRetries+`
gracchus group describe workers --json  # shows "ready": 1
echo 'broken c.png' | gracchus produce jobs`)
	cmd := exec.Command(binary)
	cmd.Env = append(os.Environ(), "BROKERS="+b.Addr)
	worker := harness.StartProcess(t, "the worker", cmd)
	worker.WaitFor("^done resize b.png$", time.Minute)
	failures := func() int { return strings.Count(worker.Output(), "failed broken c.png") }
	for round := 1; round <= 2; round++ {
		runCommands(t, b, fmt.Sprintf("gracchus consume dlq.workers --from-beginning --max-messages %d", round))
		poller.Until(t, "the worker's output has arrived", func() bool { return failures() >= 3*round })
		if n := failures(); n != 3*round {
			t.Fatalf("the job has failed %d times, want %d:\n%s", n, 3*round, worker.Output())
		}
		if round == 1 {
			runDocumented(t, b, "gracchus group resend-dead-letters workers --execute  # shows Sent 1 letter back.")
		}
	}
}
