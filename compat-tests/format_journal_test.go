package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The archives in this folder are log directories after a power failure. In format 20, only the journal has the records of "orders". In
// format 21, the broker was not durable, and they are lost.
//
// To record one, run its test. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to the format.
const journalFormats = formats + "/journal"

func TestJournalOfEarlierFormat(t *testing.T) {
	t.Parallel()
	if format := harness.FromEnvironment(t, "RECORD_FORMAT", 0); format > 0 {
		recordPowerFailure(t, format)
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

// The broker that opens the archive is durable, so only the stored list shows that the topic was not.
func TestNotDurableLogOfEarlierFormat(t *testing.T) {
	t.Parallel()
	if format := harness.FromEnvironment(t, "RECORD_FORMAT", 0); format > 0 {
		recordPowerFailure(t, format, "gracchus.durable=false", fmt.Sprint("gracchus.zookeeper.listen=127.0.0.1:", harness.FreePort(t)))
	}
	dir := unpackFormat(t, filepath.Join(journalFormats, "21-killed.tar.gz"))
	expectZnodes(t, dir, []storedZnode{{"/gracchus_generations/*", `"offset_bounds":"A+=*"`}})
	b := harness.StartGracchus(t, formatOptions(dir, 1))
	runCommands(t, b, "echo d | gracchus produce orders")
	if end := endOffset(t, b, "orders"); end < 100_000 {
		t.Errorf("the topic ends at %d, so it has no gap", end)
	}
}

// recordPowerFailure writes three records, kills the broker, and empties their segment.
func recordPowerFailure(t *testing.T, format int, properties ...string) {
	dir := t.TempDir()
	options := formatOptions(dir, 1)
	options.Properties = append(options.Properties, properties...)
	options.Properties = append(options.Properties, "replica.high.watermark.checkpoint.interval.ms=3600000") // it would show the loss
	b := harness.StartGracchus(t, options)
	runCommands(t, b, `gracchus topic create orders --partitions 1 --config retention.ms=-1
		for value in a b c; do echo $value | gracchus produce orders; done
		sleep 3 # what format 21 adds is stored in the background`)
	b.Kill()
	if err := os.Truncate(filepath.Join(dir, "orders-0", "00000000000000000000.log"), 0); err != nil {
		t.Fatal(err)
	}
	const killed = true
	packFormat(t, dir, journalFormats, format, killed)
}
