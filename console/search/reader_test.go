package search

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// fakeLog is a compacted partition in memory.
type fakeLog struct {
	partition int32
	batches   []record.Batch
	offsets   []int64 // of the records that are there
	end       int64
	reads     int // number of bytes that were read
}

func (l *fakeLog) read(_ context.Context, from int64, maxBytes int32) (records.Chunk, error) {
	c := records.Chunk{Partition: l.partition, Decided: true}
	for _, b := range l.batches {
		if b.LastOffset() >= from && (len(c.Batches) == 0 || len(c.Batches)+len(b) <= int(maxBytes)) {
			c.Batches = append(c.Batches, b...)
		} else if len(c.Batches) > 0 {
			c.Batches = append(c.Batches, b[:len(b)/2]...) // as brokers do
			break
		}
	}
	l.reads += len(c.Batches)
	return c, nil
}

// add appends a batch with some records, of which keep decides which ones compaction leaves.
func (l *fakeLog) add(t *testing.T, codec record.Codec, count, valueBytes int, keep func(offset int64) bool) {
	t.Helper()
	b := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
	for i := range count {
		offset := l.end + int64(i)
		b.Append(1000+offset, fmt.Appendf(nil, "key-%d", offset%7), make([]byte, valueBytes))
	}
	built, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	built.SetBaseOffset(l.end)
	kept := map[int64]bool{}
	for i := range count {
		if offset := l.end + int64(i); keep(offset) {
			kept[offset] = true
			l.offsets = append(l.offsets, offset)
		}
	}
	var compactor record.Compactor
	compacted, _, err := compactor.Retain(nil, built, 1<<20, record.Horizon{}, func(o record.Outline) bool { return kept[o.Offset] })
	if err != nil {
		t.Fatal(err)
	}
	if len(compacted) > 0 {
		l.batches = append(l.batches, compacted)
	}
	l.end += int64(count)
}

func (l *fakeLog) reader(back bool, f *filter, most int, at int64) *reader {
	r := &reader{partition: l.partition, back: back, filter: f, maxReady: most, high: l.end, read: l.read}
	r.seek(at)
	return r
}

// Whatever the batches, the gaps and the place, a reader finds every message once and in order.
func TestReadersFindAll(t *testing.T) {
	race.SkipSequential(t)
	codecs := []record.Codec{record.None, record.Gzip, record.LZ4}
	for seed := range uint64(15) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l := &fakeLog{}
		for range 1 + rng.IntN(12) {
			share := rng.Float64() * 1.2 // of the records that stay
			if rng.IntN(3) == 0 {
				l.end += int64(rng.IntN(1_000_000)) // whole batches were compacted
			}
			l.add(t, codecs[rng.IntN(len(codecs))], 1+rng.IntN(300), rng.IntN(1000), func(int64) bool { return rng.Float64() < share })
		}
		for _, back := range []bool{false, true} {
			at, f := rng.Int64N(l.end+1), &filter{}
			if rng.IntN(2) == 0 {
				f.key = []byte("key-3")
			}
			var want []int64
			for _, offset := range l.offsets {
				if (offset < at) == back && (f.none() || offset%7 == 3) {
					want = append(want, offset)
				}
			}
			if back {
				slices.Reverse(want)
			}
			var got []int64
			r := l.reader(back, f, 1+rng.IntN(80), at)
			for !r.ended() || len(r.ready) > 0 {
				for len(r.ready) > 0 {
					got = append(got, r.take().Offset)
					if rng.IntN(30) == 0 { // the user opens the next page
						r = l.reader(back, f, r.maxReady, r.position())
					}
				}
				if !r.ended() {
					if err := r.fill(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, back %v from %d: got %d messages, want %d\n%v\n%v", seed, back, at, len(got), len(want), got, want)
			}
		}
	}
}

// The newest messages of a large log are found without reading much of it.
func TestNewestIsNear(t *testing.T) {
	race.SkipSequential(t)
	l := &fakeLog{}
	for range 1000 {
		l.add(t, record.None, 100, 100, func(int64) bool { return true })
	}
	r := l.reader(true, &filter{}, 50, l.end)
	if err := r.fill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(r.ready) != 50 || r.ready[0].Offset != l.end-1 || l.reads > 64<<10 {
		t.Errorf("%d messages from offset %d after %d bytes; want 50 from %d after a few batches", len(r.ready), r.ready[0].Offset, l.reads, l.end-1)
	}
}

// Retention may delete what a reader wants to read next.
func TestDeletedMeanwhile(t *testing.T) {
	for _, back := range []bool{false, true} {
		l := &fakeLog{}
		for range 10 {
			l.add(t, record.None, 10, 10, func(int64) bool { return true })
		}
		r := l.reader(back, &filter{text: []byte("x")}, 10, map[bool]int64{true: 60, false: 5}[back])
		r.read = func(ctx context.Context, from int64, maxBytes int32) (records.Chunk, error) {
			if from < 50 {
				return records.Chunk{}, fmt.Errorf("partition 0: %w", kerr.OffsetOutOfRange)
			}
			return l.read(ctx, from, maxBytes)
		}
		r.fetchLogStart = func(context.Context) (int64, error) { return 50, nil }
		for i := 0; !r.ended(); i++ {
			if err := r.fill(t.Context()); err != nil || i == 100 {
				t.Fatalf("back %v: at %d after %d steps: %v", back, r.readPosition, i, err)
			}
		}
	}
}

func TestMerge(t *testing.T) {
	var logs [3]fakeLog
	var readers []*reader
	for i := range logs {
		logs[i].partition = int32(i)
		logs[i].add(t, record.None, 5+i, 1, func(int64) bool { return true })
		r := logs[i].reader(true, &filter{}, 4, logs[i].end)
		readers = append(readers, r)
	}
	page := &Page{}
	if err := page.merge(t.Context(), readers, 4, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, m := range page.Messages {
		got += fmt.Sprintf("%d:%d ", m.Partition, m.Offset)
	}
	if got != "2:6 1:5 2:5 0:4 " || readers[0].position() != 4 || readers[1].position() != 5 || readers[2].position() != 5 {
		t.Errorf("got %s and positions %d, %d, %d", got, readers[0].position(), readers[1].position(), readers[2].position())
	}
}

// A search that runs out of time says where it is, and the next one goes on there.
func TestSearchInSteps(t *testing.T) {
	race.SkipSequential(t)
	l := &fakeLog{}
	for range 300 {
		l.add(t, record.None, 100, 1000, func(int64) bool { return true })
	}
	f := &filter{key: []byte("key-3"), text: []byte("nowhere")}
	steps := 0
	for at := int64(0); at < l.end; steps++ {
		r := l.reader(false, f, 10, at)
		page := &Page{}
		if err := page.searchEach(t.Context(), []*reader{r}, 10, time.Time{}); err != nil {
			t.Fatal(err)
		}
		if r.position() <= at || page.Offset != r.position()-1 {
			t.Fatalf("from %d to %d, and the page says %d", at, r.position(), page.Offset)
		}
		at = r.position()
	}
	if steps < 2 {
		t.Errorf("%d steps", steps)
	}
}

func TestUnreadableBatch(t *testing.T) {
	l := &fakeLog{}
	for range 3 {
		l.add(t, record.Gzip, 3, 10, func(int64) bool { return true })
	}
	clear(l.batches[1].Payload())
	r := l.reader(false, &filter{}, 10, 0)
	for !r.ended() {
		if err := r.fill(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, m := range r.ready {
		got = append(got, fmt.Sprint(m.Offset, errors.Is(m.Unreadable, kerr.CorruptMessage), m.Removed))
	}
	if want := []string{"0 false 0", "1 false 0", "2 false 0", "3 true 0", "6 false 0", "7 false 0", "8 false 0"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
