package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// codeBlocks returns the fenced blocks of a page, without those in Go.
func codeBlocks(t *testing.T, page string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(harness.Repository(), page))
	if err != nil {
		t.Fatal(err)
	}
	for i, part := range strings.Split(string(text), "\n```") {
		if i%2 == 1 && !strings.HasPrefix(part, "go\n") {
			_, block, _ := strings.Cut(part, "\n")
			blocks = append(blocks, block)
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

// TestQueuesGuide runs the commands of docs/guides/queues.md as they are written there.
func TestQueuesGuide(t *testing.T) {
	t.Parallel()
	harness.Fetch(t, "kcat")
	b := harness.StartGracchus(t, harness.Options{})
	runDocumented(t, b, strings.Join(codeBlocks(t, "docs/guides/queues.md"), "\n"))
	awaitPending(t, b, "reminders.in", 0) // the cancel has removed its timer
	awaitPending(t, b, "orders.in", 0)
	for topic, want := range map[string]int64{"reminders": 2, "reminders.in.failed": 0, "eu": 2, "orders": 1, "orders.in.failed": 1} {
		if got := endOffset(t, b, topic); got != want {
			t.Errorf("%s has %d records, want %d", topic, got, want)
		}
	}
}

func TestReadmeDelaysAMessage(t *testing.T) {
	t.Parallel()
	blocks := codeBlocks(t, "README.md")
	i := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "--delay 3s") })
	if i < 0 || strings.Count(blocks[i], "\n") != 2 {
		t.Fatal("the README has no delayed message in three lines")
	}
	b := harness.StartGracchus(t, harness.Options{})
	began := time.Now()
	runDocumented(t, b, blocks[i])
	if took := time.Since(began); took < 3*time.Second {
		t.Errorf("the message came after %v", took)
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
