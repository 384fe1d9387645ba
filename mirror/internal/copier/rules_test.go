package copier

import (
	"bytes"
	"math"
	"os"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

func batchAt(t testing.TB, offset int64, epoch int32) []byte {
	b := record.NewBuilder().SetBaseOffset(offset).SetLeaderEpoch(epoch)
	b.Append(1, nil, []byte("a"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestResumeAt(t *testing.T) {
	const diverged = -1
	whole, empty := tail{end: 10, epoch: 3, last: batchAt(t, 9, 3)}, tail{end: 10, epoch: -1}
	for name, c := range map[string]struct {
		own    tail
		theirs source.Log
		want   int64
	}{
		"a new leader's high watermark is behind": {whole, source.Log{HighWatermark: 5, Epoch: 3, EpochEnd: 10}, 9},
		"an unclean election":                     {whole, source.Log{HighWatermark: 20, Epoch: 3, EpochEnd: 9}, diverged},
		"the source has lost the whole epoch":     {whole, source.Log{HighWatermark: 20, Epoch: 2, EpochEnd: 15}, diverged},
		"a client has written here":               {whole, source.Log{Start: 15, HighWatermark: 20, Epoch: -1, EpochEnd: -1}, diverged},
		"the last batch is deleted":               {whole, source.Log{Start: 10, HighWatermark: 20, Epoch: 3, EpochEnd: 20}, 10},
		"the start has passed the end":            {whole, source.Log{Start: 15, HighWatermark: 20, Epoch: 3, EpochEnd: 15}, 15},
		"no epochs":                               {empty, source.Log{HighWatermark: 10, Epoch: -1, EpochEnd: -1}, 10},
		"no epochs, and a shorter source":         {empty, source.Log{HighWatermark: 9, Epoch: -1, EpochEnd: -1}, diverged},
	} {
		got, err := resumeAt(c.own, c.theirs)
		if source.StateOf(err) == mirrorstatus.Diverged {
			got = diverged
		}
		if got != c.want {
			t.Errorf("%s: got %d and %v, want %d", name, got, err, c.want)
		}
	}
}

// Whatever a source sends, a run has only whole batches within its limits.
func FuzzNextRun(f *testing.F) {
	good := batchAt(f, 10, 3)
	for _, next := range [][]byte{batchAt(f, 12, 3), good, good[:30], batchAt(f, 20, 3), batchAt(f, math.MaxInt64, 3), batchAt(f, 11, 6), make([]byte, 70)} {
		f.Add(next)
		f.Add(slices.Concat(good, next))
	}
	ofKafka, err := os.ReadFile("../../../storage/testdata/kafka-0.10.2.2/format0-0/00000000000000000000.log")
	if err != nil {
		f.Fatal(err)
	}
	record.Batch(ofKafka).SetBaseOffset(10)
	f.Add(ofKafka)
	f.Fuzz(func(t *testing.T, records []byte) {
		limits := runLimits{from: 10, to: 20, epoch: 5, bytes: 1000}
		r, err := nextRun(records, limits)
		if bytes.HasPrefix(records, good) && (err != nil || !bytes.HasPrefix(r.batches, good)) {
			t.Fatalf("a good batch is left out: %v", err)
		}
		for next, rest := limits.from, r.batches; len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.NextEntry(rest); err != nil {
				t.Fatal(err)
			}
			end := record.EntryEnd(b)
			if b.BaseOffset() < next || end <= next || end > limits.to || b.BaseOffset() > next && !r.gaps || b.Magic() >= 2 && b.LeaderEpoch() > limits.epoch {
				t.Fatalf("the run has the batch %x after offset %d", b, next)
			}
			next = end
		}
	})
}
