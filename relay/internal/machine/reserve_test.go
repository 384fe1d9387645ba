package machine

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

func (w *world) produceCompressed(messages ...msg) {
	w.append(w.batch(record.NewBuilder().SetCodec(record.Zstd, record.DefaultLevel), messages...))
	w.log.committed = w.log.end
}

func TestLargeRecordIsHeldOnlyInAStepWithAReservation(t *testing.T) {
	w := newWorld(t)
	reserved := 0
	w.machine.payloads.reserve = func(bytes int) error {
		reserved = max(reserved, bytes)
		return nil
	}
	value := strings.Repeat("x", LargePayload+1)
	w.produceCompressed(plain("", value), plain("", "small"))
	for range 3 {
		w.step()
		if cached := w.machine.Counts().Cached; cached > 1<<20 {
			t.Errorf("the machine keeps %d bytes after a step", cached)
		}
		w.log.committed = w.log.end
	}
	if len(w.sends) != 1 || cap(w.sends[0].Batch) > 1<<20 {
		t.Fatalf("%d batches are under way, or the first keeps too much", len(w.sends))
	}
	if reserved < len(value) {
		t.Errorf("the machine has reserved %d bytes for a record of %d", reserved, len(value))
	}
	w.settle()
	w.want("out", value, "small")
}

// The batch is not damaged, so it must not go to the failed topic.
func TestStepEndsWithoutItsReservation(t *testing.T) {
	w := newWorld(t)
	stopped := errors.New("the broker stops")
	w.machine.payloads.reserve = func(int) error { return stopped }
	w.produceCompressed(plain("", "a"))
	if _, err := w.machine.Step(w.now); !errors.Is(err, stopped) {
		t.Errorf("the step has the error %v", err)
	}
	w.load()
	w.settle()
	w.want("out", "a")
}

func TestOpenBatchLeavesTheCacheUnderPressure(t *testing.T) {
	w := newWorld(t)
	w.pressure.Cached = true
	messages := slices.Repeat([]msg{plain("", strings.Repeat("x", 100_000))}, 30)
	w.produceCompressed(messages...)
	if w.step(); w.machine.Counts().Cached > 0 {
		t.Errorf("the machine keeps %d bytes after a step", w.machine.Counts().Cached)
	}
	if w.settle(); len(w.topics["out"].forwarded) != len(messages) {
		t.Errorf("the target has %d forwarded records, want %d", len(w.topics["out"].forwarded), len(messages))
	}
}
