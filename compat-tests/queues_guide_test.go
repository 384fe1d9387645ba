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

// shellBlocks returns the sh blocks of a page, without a block that starts a broker.
func shellBlocks(t *testing.T, page string) (blocks []string) {
	t.Helper()
	for _, block := range harness.Page(t, page).Fenced() {
		if block.Language == "sh" && !strings.HasPrefix(block.Text, "gracchus start") {
			blocks = append(blocks, block.Text)
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands", page)
	}
	return blocks
}

// runCommands runs shell commands in which gracchus and kcat use this broker, and returns their output.
func runCommands(t *testing.T, b *harness.Broker, commands string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Symlink(harness.Binary(t), filepath.Join(dir, "gracchus")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", strings.ReplaceAll(commands, "127.0.0.1:9092", b.Addr))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "GRACCHUS_BOOTSTRAP_SERVER="+b.Addr)
	return harness.Run(t, 2*time.Minute, cmd)
}

// TestRelayGuide checks what the commands of docs/guides/relay.md leave in the topics. TestCommands in
// compat-tests/manual checks what they print.
func TestRelayGuide(t *testing.T) {
	t.Parallel()
	harness.Fetch(t, "kcat")
	b := harness.StartGracchus(t, harness.Options{})
	blocks := shellBlocks(t, "docs/guides/relay.md")
	began := time.Now()
	runDocumented(t, b, blocks[0])
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("the message with a delay of 2 s came after %v", took)
	}
	runCommands(t, b, strings.Join(blocks[1:], "\n"))
	awaitPending(t, b, "reminders.in", 0) // the cancel has removed its timer
	awaitPending(t, b, "orders.in", 0)
	for topic, want := range map[string]int64{"reminders": 2, "reminders.in.failed": 0, "eu": 2, "orders": 1, "orders.in.failed": 1} {
		if got := endOffset(t, b, topic); got != want {
			t.Errorf("%s has %d records, want %d", topic, got, want)
		}
	}
}

// runDocumented runs each line as a command. It checks the output against comments of these forms:
// "# prints: LINE, LINE", "# prints nothing", and "# shows TEXT".
func runDocumented(t *testing.T, b *harness.Broker, commands string) {
	t.Helper()
	for line := range strings.SplitSeq(commands, "\n") {
		out := runCommands(t, b, line)
		lines := strings.ReplaceAll(strings.TrimSpace(out), "\n", ", ")
		_, comment, _ := strings.Cut(line, "  # ")
		want, exact := strings.CutPrefix(comment, "prints: ")
		part, shows := strings.CutPrefix(comment, "shows ")
		if exact && lines != want || shows && !strings.Contains(out, part) || comment == "prints nothing" && out != "" {
			t.Errorf("%s\nprinted:\n%s", line, out)
		}
	}
}
