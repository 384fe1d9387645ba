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

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A log that has loaded a snapshot must answer each retry like a log that was never closed.
func TestRetriesAfterSnapshot(t *testing.T) {
	race.SkipSequential(t)
	for seed := range uint64(200 / race.Every(t)) {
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
	race.SkipSequential(t)
	for _, tt := range []struct {
		between int
		want    error
	}{{producerstate.MaxSearchedBatches / 2, nil}, {producerstate.MaxSearchedBatches, kerr.OutOfOrderSequenceNumber}} {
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
		if l.Producers.state.NeedsSearch(first) {
			t.Errorf("a retry before %d other batches would cause another search", tt.between)
		}
	}
}

// Invented producers ask for batches that never existed. Together they read the log only once, and a real
// retry among them is still found.
func TestProducersShareOneSearch(t *testing.T) {
	const invented, others = 50, 2000
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 1 << 24
	l, now := mustOpen(t, o), time.Now().UnixMilli()
	retry := idempotent(t, 1, now, invented, 0, 0)
	appendTo(t, l, bytes.Clone(retry), 0)
	for range others {
		appendTo(t, l, batchOf(t, 1, now), 0)
	}
	appendTo(t, l, idempotent(t, 1, now, invented, 0, 1), 0)
	for id := range int64(invented) {
		appendTo(t, l, idempotent(t, 1, now, id, 0, 10), 0)
	}
	must(t, l.Close(t.Context()))
	o.Clean, o.RecoveryPoint = true, l.Flusher.RecoveryPoint()
	l, recorded := openRecorded(t, o)
	for id := range int64(invented) {
		recorded()
		if _, err := l.AppendAsLeader(idempotent(t, 1, now, id, 0, 0), 0, record.Client); !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			t.Fatalf("producer %d: error %v, want a batch out of order", id, err)
		}
		if searched := slices.Contains(recorded(), vfstest.OpRead); searched != (id == 0) {
			t.Fatalf("producer %d has read the log: %t", id, searched)
		}
	}
	if info, err := l.AppendAsLeader(retry, 0, record.Client); err != nil || !info.Duplicate {
		t.Errorf("the real retry: %+v, error %v; want a duplicate", info, err)
	}
}

// The search passes the markers of the producer and of others, and takes none of them for a batch.
func TestRetryBeforeMarkers(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l, now := mustOpen(t, o), time.Now().UnixMilli()
	var sent []record.Batch
	var offsets []int64
	for sequence := range int32(5) {
		for _, id := range []int64{7, 8} {
			b := record.NewBuilder().SetProducer(id, 0, sequence).SetTransactional(true)
			b.Append(now, nil, []byte("v"))
			batch, err := b.Build()
			must(t, err)
			sent, offsets = append(sent, batch), append(offsets, l.EndOffset())
			appendTo(t, l, bytes.Clone(batch), 0)
			_, err = l.AppendAsLeader(record.EndTxnMarker(id, 0, 0, id == 7, now), 0, record.Coordinator)
			must(t, err)
		}
	}
	l = reopen(t, l, o)
	for i, b := range sent {
		if info, err := l.AppendAsLeader(b, 0, record.Client); err != nil || !info.Duplicate || info.FirstOffset != offsets[i] {
			t.Errorf("the retry of batch %d: %+v, error %v; want a duplicate at offset %d", i, info, err, offsets[i])
		}
	}
}
