package restore

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// ask runs a command that connects to the brokers. It must succeed.
func (c *cluster) ask(input, command string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.context(), harness.Binary(c.t), append(strings.Fields(command), "--bootstrap-server", c.running[c.any()].Addr)...)
	var errs strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("gracchus %s: %v\n%s", command, err, &errs)
	}
	return string(out)
}

// Each broker knows only a part of the relay topic and of the queue's state.
func TestRelayAndQueueNewerThanTheBackup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	file := c.backup()
	const relay, queue = "relay create in --route jobs=# -p 2 -r 2", "group create-queue workers --topic jobs --dead-letters"
	c.ask("", relay)
	c.ask("", queue)
	c.restore(1, file)
	c.rebuild(1, 2)
	if p := c.pending(); !slices.Equal(p["restore-lost-relay"], []string{"in"}) || !slices.Equal(p["restore-lost-queue"], []string{"jobs"}) {
		t.Fatalf("these topics wait: %v", p)
	}
	c.awaitAdvice("gracchus relay create")

	c.ask("job\n", "produce in -H relay.delay.ms=1")
	c.ask("", relay)
	c.ask("", queue)
	c.run(2, "restore", "--confirm", "in,jobs")
	if got := c.ask("", "consume jobs --queue workers --max-messages 1"); got != "job\n" {
		t.Errorf("the worker has got %q", got)
	}
	c.awaitNoAdvice()
}
