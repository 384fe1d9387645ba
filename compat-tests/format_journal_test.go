package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The archive in this folder is a log directory of data format 20 after a power failure: only its journal has the records of "orders".
//
// To record one, run TestJournalOfEarlierFormat. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to 20.
const journalFormats = formats + "/journal"

func TestJournalOfEarlierFormat(t *testing.T) {
	t.Parallel()
	if format := harness.FromEnvironment(t, "RECORD_FORMAT", 0); format > 0 {
		recordJournalFormat(t, format)
	}
	dir := unpackFormat(t, filepath.Join(journalFormats, "20-killed.tar.gz"))
	b := harness.StartGracchus(t, formatOptions(dir, 1))
	got := runCommands(t, b, `echo d | gracchus produce orders 2>/dev/null
		gracchus consume orders --from-beginning --exit 2>/dev/null`)
	if values := strings.Join(strings.Fields(got), " "); values != "a b c d" {
		t.Errorf("the topic has %q, want a b c d", values)
	}
	if end := endOffset(t, b, "orders"); end != 4 {
		t.Errorf("the topic ends at %d, want 4", end)
	}
}

func recordJournalFormat(t *testing.T, format int) {
	dir := t.TempDir()
	b := harness.StartGracchus(t, formatOptions(dir, 1))
	runCommands(t, b, `gracchus topic create orders --partitions 1 --config retention.ms=-1
		for value in a b c; do echo $value | gracchus produce orders; done`)
	b.Kill()
	if err := os.Truncate(filepath.Join(dir, "orders-0", "00000000000000000000.log"), 0); err != nil {
		t.Fatal(err)
	}
	const killed = true
	packFormat(t, dir, journalFormats, format, killed)
}
