package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has what data format 4 adds: a relay partition with ids against duplicates. Its times are 40 years, so that
// nothing expires before the archive is read.

func recordRelayData(t *testing.T, b *harness.Broker) {
	t.Helper()
	runCommands(t, b, `
gracchus relay create charges.in --route 'charges=#' --dedup-window 14600d --config segment.bytes=1048576 \
  --config gracchus.relay.max.delay.ms=1576800000000
echo later | gracchus produce charges.in --key 1 --delay 14600d
echo first | gracchus produce charges.in --key 1 -H relay.dedup.id=stored
gracchus consume charges --from-beginning --max-messages 1`)
	awaitPending(t, b, "charges.in", 1)
	// Large duplicates fill segments. The relay then writes a checkpoint, and deletes the record that had the id.
	client := franz(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 4 {
		duplicate := &kgo.Record{Topic: "charges.in", Value: make([]byte, 600_000), Headers: []kgo.RecordHeader{{Key: "relay.dedup.id", Value: []byte("stored")}}}
		if err := client.ProduceSync(t.Context(), duplicate).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	runCommands(t, b, `while [ -e `+b.Options.Dirs[0]+`/charges.in-0/00000000000000000000.log ]; do sleep 1; done`)
}

// checkRelayData checks that the timer still waits, and that the relay drops a duplicate of the stored id.
func checkRelayData(t *testing.T, b *harness.Broker) {
	t.Helper()
	// The end offset would not do, because a crash on another machine leaves a gap.
	before := strings.Count(runCommands(t, b, "gracchus consume charges --from-beginning --exit"), "\n")
	fresh := time.Now().UnixNano()
	got := runCommands(t, b, fmt.Sprintf(`
echo duplicate | gracchus produce charges.in --key 1 -H relay.dedup.id=stored
echo fresh | gracchus produce charges.in --key 1 -H relay.dedup.id=%d
gracchus consume charges --from-beginning --max-messages %d`, fresh, before+1))
	if want := "first\n" + strings.Repeat("fresh\n", before); got != want {
		t.Errorf("the target of the relay topic has %q, want %q", got, want)
	}
	awaitPending(t, b, "charges.in", 1)
}
