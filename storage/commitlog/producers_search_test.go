package commitlog

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A log that has loaded a snapshot must answer each retry like a log that was never closed.
func TestRetriesAfterSnapshot(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		o := testOptions(vfstest.NewMem())
		kept, reopened := mustOpen(t, testOptions(vfstest.NewMem())), mustOpen(t, o)
		both := func(b record.Batch) {
			t.Helper()
			want, wantErr := kept.AppendAsLeader(bytes.Clone(b), 0, record.Client)
			got, err := reopened.AppendAsLeader(bytes.Clone(b), 0, record.Client)
			if got != want || (err == nil) != (wantErr == nil) || err != nil && err.Error() != wantErr.Error() {
				t.Fatalf("seed %d, producer %d, sequence %d: %+v, error %v; want %+v, error %v", seed, b.ProducerID(), b.BaseSequence(), got, err, want, wantErr)
			}
		}
		now := time.Now().UnixMilli()
		epochs, next := [3]int16{}, [3]int32{0, 1000, math.MaxInt32 - 200}
		var sent []record.Batch
		for i := range 300 {
			id, records := random.IntN(len(next)), 1+random.IntN(1+random.IntN(2)*90)
			switch step := random.IntN(100); {
			case step < 8:
				reopened = reopen(t, reopened, o)
			case step < 10:
				epochs[id], next[id] = epochs[id]+1, 0
			case step < 20:
				both(batchOf(t, 3, now))
			case step < 55 && len(sent) > 0:
				both(sent[max(0, len(sent)-1-random.IntN(20))])
			default:
				sent = append(sent, idempotent(t, records, now+int64(i), int64(id), epochs[id], next[id]))
				next[id] = record.AddSequence(next[id], int32(records))
				both(sent[len(sent)-1])
			}
		}
	}
}

func TestSearchForRetryIsLimited(t *testing.T) {
	for _, tt := range []struct {
		between int
		want    error
	}{{maxSearchedBatches / 2, nil}, {maxSearchedBatches, kerr.OutOfOrderSequenceNumber}} {
		o := testOptions(vfstest.NewMem())
		o.Config.SegmentBytes = 1 << 20
		l, now := mustOpen(t, o), time.Now().UnixMilli()
		first, other := idempotent(t, 1, now, 7, 0, 0), batchOf(t, 1, now)
		for _, b := range slices.Concat([]record.Batch{first}, slices.Repeat([]record.Batch{other}, tt.between)) {
			appendTo(t, l, b, 0)
		}
		appendTo(t, l, idempotent(t, 1, now, 7, 0, 1), 0)
		l = reopen(t, l, o)
		if info, err := l.AppendAsLeader(first, 0, record.Client); !errors.Is(err, tt.want) || info.Duplicate != (tt.want == nil) {
			t.Errorf("a retry before %d other batches: %+v, error %v; want error %v", tt.between, info, err, tt.want)
		}
		if _, missing := l.Producers.state.MissingBefore(first); missing {
			t.Errorf("a retry before %d other batches would cause another search", tt.between)
		}
	}
}
