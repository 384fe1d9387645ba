package record

import (
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// bomb returns a compressed batch with one record of n zeros.
func bomb(t *testing.T, codec Codec, n int) Batch {
	t.Helper()
	b := NewBuilder().SetCodec(codec, DefaultLevel)
	b.Append(1, []byte("k"), make([]byte, n))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func fullRules() LeaderRules {
	return LeaderRules{Origin: Client, ProduceVersion: 9, MaxMessageBytes: 1 << 20, SegmentBytes: 1 << 30, TimestampType: CreateTime,
		BeforeMaxMS: math.MaxInt64, AfterMaxMS: math.MaxInt64, TargetCodec: CompressionProducer, Full: true}
}

// A batch may decompress to the size of ordinary batches, and no further. If a second batch must be
// built from it, the limit is half of that.
func TestDecompressedSizeIsBounded(t *testing.T) {
	race.SkipSequential(t)
	for _, codec := range []Codec{Gzip, LZ4, Zstd} { // snappy does not compress that well
		const bound = 3 << 20
		for _, c := range []struct {
			size   int
			target Codec
			want   error
		}{
			{bound - 100, CompressionProducer, nil},
			{bound + 100, CompressionProducer, kerr.MessageTooLarge},
			{bound/2 - 100, Zstd, nil},
			{bound/2 + 100, Snappy, kerr.MessageTooLarge},
		} {
			rules := fullRules()
			rules.MaxDecompressed = bound
			rules.TargetCodec = c.target
			if c.target == codec {
				continue
			}
			_, _, err := ValidateForLeader(bomb(t, codec, c.size), rules)
			if !errors.Is(err, c.want) || c.want == nil && err != nil {
				t.Errorf("%v of %d bytes to %v: %v, want %v", codec, c.size, c.target, err, c.want)
			}
			if c.want != nil && !strings.Contains(err.Error(), "decompressed") {
				t.Errorf("%v of %d bytes to %v: error %v, want one about the decompressed size", codec, c.size, c.target, err)
			}
		}
	}
}

func TestBoundOfDecompressed(t *testing.T) {
	if a, b := MaxDecompressed(1<<20), MaxDecompressed(100<<20); a != LargePayload || b != 200<<20 {
		t.Errorf("limits %d and %d, want %d and %d", a, b, LargePayload, 200<<20)
	}
}

// If many clients send bombs at once, only a few batches are open at a time. The larger they are,
// the fewer are open. All of them need a processor.
func TestFewBatchesAreOpenAtOnce(t *testing.T) {
	const processors = 6
	defer SetDecompressors(decompressors.Load().Size())
	SetDecompressors(processors)
	for name, c := range map[string]struct{ size, most int }{
		"large":    {mediumPayload + 1, 1},
		"middling": {smallPayload + 1, min(processors, LargePayload/mediumPayload)},
		"small":    {1000, processors},
	} {
		t.Run(name, func(t *testing.T) {
			src := bomb(t, LZ4, c.size).Payload()
			var open, most atomic.Int32
			var wg sync.WaitGroup
			together := make(chan struct{}) // closed when the largest number of batches is open
			var once sync.Once
			for range 4 * c.most {
				wg.Go(func() {
					err := openPayload(new([]byte), src, LZ4, LargePayload, func([]byte) error {
						now := open.Add(1)
						defer open.Add(-1)
						for seen := most.Load(); now > seen && !most.CompareAndSwap(seen, now); seen = most.Load() {
						}
						if int(now) == c.most {
							once.Do(func() { close(together) })
						}
						select {
						case <-together:
						case <-time.After(20 * time.Second):
							t.Errorf("only %d are open at once, want %d", open.Load(), c.most)
						}
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			if n := int(most.Load()); n > c.most {
				t.Errorf("%d were open at once, want %d", n, c.most)
			}
		})
	}
}

// The new batch is as large as the payload until it is compressed. If the payload were closed first, any
// number of such batches could wait for a processor.
func TestNewBatchIsCompressedWhileThePayloadIsOpen(t *testing.T) {
	inner := []Message{testMessage(1, 0, 0, 1, []byte("a"), nil), testMessage(1, 0, 1, 1, []byte("b"), nil)}
	wrapper, batch := wrapped(t, Gzip, 1, inner...), bomb(t, Gzip, 10)
	for name, convert := range map[string]func() error{
		"down from a batch": func() error {
			_, err := DownConvert(nil, batch, 1, 0, math.MaxInt, smallPayload)
			return err
		},
		"down from a message": func() error {
			_, err := DownConvert(nil, Batch(wrapper), 0, 0, math.MaxInt, smallPayload)
			return err
		},
		"up": func() error {
			rules := fullRules()
			rules.ProduceVersion, rules.TargetLevel = 2, DefaultLevel
			_, _, err := ValidateForLeader(wrapper, rules)
			return err
		},
		"compaction": func() error {
			_, _, err := new(Compactor).Retain(nil, Batch(wrapper), smallPayload, Horizon{}, func(r Outline) bool { return r.Offset == 1 })
			return err
		},
	} {
		open := false
		gzipWriters[defaultGzipLevel] = sync.Pool{New: func() any {
			open = decompressors.Load().Used() > 0
			return nil
		}}
		if err := convert(); err != nil || !open {
			t.Errorf("%s: the payload is open: %v; error %v", name, open, err)
		}
	}
	gzipWriters[defaultGzipLevel] = sync.Pool{}
}

func TestLargePayloadLeavesNoBuffers(t *testing.T) {
	b := NewBuilder().SetCodec(LZ4, DefaultLevel)
	b.Append(1, []byte("old"), nil)
	b.Append(1, []byte("new"), make([]byte, maxScratch+1))
	batch, err := b.Build()
	if err != nil || cap(batch) > smallPayload {
		t.Errorf("a batch of %d bytes keeps %d; error %v", len(batch), cap(batch), err)
	}
	var c Compactor
	_, _, err = c.Retain(nil, batch, LargePayload, Horizon{}, func(r Outline) bool { return r.Offset == 1 })
	if err != nil || cap(c.kept) > maxScratch {
		t.Errorf("the compactor keeps %d bytes; error %v", cap(c.kept), err)
	}
}

func TestMoreMemoryOpensMoreLargePayloads(t *testing.T) {
	defer SetDecompressedBytes(LargePayload)
	synctest.Test(t, func(t *testing.T) {
		SetDecompressedBytes(3 * LargePayload)
		memory, before := largePayloadMemory.Load(), Budgets()[1]
		for range 3 {
			memory.Acquire(t.Context(), LargePayload)
		}
		time.AfterFunc(time.Second, func() { memory.Release(LargePayload) })
		memory.Acquire(t.Context(), LargePayload)
		if got := Budgets()[1]; got.Used != 3*LargePayload || got.Full != before.Full+1 || got.Waited != before.Waited+time.Second {
			t.Errorf("the usage is %+v after %+v, want three payloads and one wait of a second", got, before)
		}
	})
}
