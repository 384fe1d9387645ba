package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/batchcache"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

var allCodecs = []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd}

func (f *fixture) appendBuilt(b *record.Builder) {
	f.Helper()
	batch, err := b.Build()
	f.must(err)
	f.appendTo(jobs0, batch)
}

// appendKeys appends a batch with these keys and random values. The key "-" is null.
func (f *fixture) appendKeys(codec record.Codec, valueSize int, keys ...string) {
	f.Helper()
	b := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
	random := rand.NewChaCha8([32]byte{})
	for _, k := range keys {
		key, value := append([]byte{}, k...), make([]byte, valueSize)
		if k == "-" {
			key = nil
		}
		random.Read(value)
		b.Append(time.Now().UnixMilli(), key, value)
	}
	f.appendBuilt(b)
}

// fetchSent fetches, and checks the deliveries and the offsets of the records that are sent.
func (w *worker) fetchSent(deliveries string, want ...int64) {
	f := w.f
	f.Helper()
	resp := <-w.begin()
	var sent []int64
	for _, part := range resp.Results[0].Records {
		data, err := part.batches()
		for f.must(err); len(data) > 0; {
			var b record.Batch
			b, data, err = record.Next(data)
			f.must(err)
			f.must(b.CheckCRC())
			for r, err := range b.Records(1 << 20) {
				f.must(err)
				sent = append(sent, b.Offset(r))
			}
		}
	}
	f.want(resp, deliveries)
	if !slices.Equal(sent, want) {
		f.Fatalf("the response has the records %v, want %v", sent, want)
	}
}

func TestJobQueueTrimsBatches(t *testing.T) {
	for _, codec := range allCodecs {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.SessionLock = true })
			f.appendKeys(codec, 10, "-")
			f.appendKeys(codec, 2000, slices.Repeat([]string{"-"}, 10)...)
			w := f.worker()
			w.limits.Exact, w.limits.MaxRecords = true, 2
			w.fetchSent("0-1×1", 0, 1)
			w.limits.MaxRecords = 3
			w.fetchSent("2-4×1", 2, 3, 4)
			w.limits.MaxRecords = 6
			w.fetchSent("5-10×1", 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
			if f.m.batches.Bytes() == 0 {
				f.Fatal("the cache is empty")
			}
			time.Sleep(2 * batchcache.IdleTime)
			synctest.Wait()
			if n := f.m.batches.Bytes(); n != 0 {
				f.Fatalf("the idle cache has %d bytes", n)
			}
		})
	}
}

func TestOrderReadsKeysOfEachCodec(t *testing.T) {
	for _, codec := range allCodecs {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.OrderByKey = true })
			f.appendKeys(codec, 1, "a", "a", "", "", "-", "-")
			f.appendKeys(codec, 1, "b", "a")
			w := f.worker()
			w.fetch("0-0×1 2-2×1 4-6×1")
			w.ack("", ack(0, 0, queue.Accept), ack(2, 2, queue.Accept))
			w.fetch("1-1×1 3-3×1")
			w.ack("", ack(1, 1, queue.Accept))
			w.fetch("7-7×1")
		})
	}
}

func TestLongKeyHoldsUpNoOtherKey(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		for range 10 {
			f.appendKeys(record.Gzip, 0, slices.Repeat([]string{"a"}, 5000)...)
		}
		f.appendKeys(record.None, 0, "b")
		w := f.worker()
		w.limits.MaxRecords = 1
		w.fetch("0-0×1")
		f.m.all()[0].finder.readKeysAhead()
		w.fetch("50000-50000×1")
		f.elect(2)
		if n := f.m.batches.Bytes(); n != 0 {
			f.Fatalf("the cache of a follower has %d bytes", n)
		}
	})
}

func TestInflatingBatchKeepsTheOrder(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		b := record.NewBuilder().SetCodec(record.Zstd, record.DefaultLevel)
		for i := range 2 {
			b.Append(time.Now().UnixMilli(), fmt.Append(nil, i), make([]byte, 17<<20))
		}
		batch, err := b.Build()
		f.must(err)
		f.appendAsFollower(batch)
		f.appendKeys(record.None, 0, "a")
		w := f.worker()
		for offset := range int64(3) {
			w.fetch(fmt.Sprintf("%d-%d×1", offset, offset))
			w.ack("", ack(offset, offset, queue.Accept))
		}
		f.wantLog("cannot decode a batch", 1)
	})
}

func TestTTLIsExactForEachRecord(t *testing.T) {
	for _, codec := range allCodecs {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.MessageTTL, q.DeadLetterTopic = time.Minute, "dlq.jobs" })
			now := time.Now().UnixMilli()
			old := now - 60_001
			for _, timestamps := range [][]int64{{old}, {old, record.NoTimestamp, old}, {now, old, now - 59_000, now}} {
				b := record.NewBuilder().SetCodec(codec, record.DefaultLevel)
				for _, ms := range timestamps {
					b.Append(ms, nil, nil)
				}
				f.appendBuilt(b)
			}
			w := f.worker()
			w.limits.Exact, w.limits.MaxRecords = true, 3
			w.fetch("2-2×1 4-4×1 6-6×1")
			f.wantLetters(slices.Repeat([]string{"count=0 message=The record has expired"}, 4)...)
		})
	}
}

// BenchmarkOrder measures one job that takes no time, with 10,000 keys.
func BenchmarkOrder(b *testing.B) {
	for _, keys := range []string{"round-robin", "random"} {
		for _, ordered := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/ordered=%t", keys, ordered), func(b *testing.B) {
				f := newFixture(b)
				f.set(func(q *queue.Rules) { q.SessionLock, q.OrderByKey = true, ordered })
				batch := make([]string, 150)
				for n := 0; n < b.N; n += len(batch) {
					for i := range batch {
						key := (n + i) % 10_000
						if keys == "random" {
							key = rand.IntN(10_000)
						}
						batch[i] = fmt.Sprint(key)
					}
					f.appendKeys(record.None, 100, batch...)
				}
				w := f.worker()
				var acks []Ack
				b.ResetTimer()
				for done := int64(0); done < int64(b.N); {
					results := (<-w.begin(acks...)).Results
					acks = nil
					for _, r := range results {
						r.Release()
						for _, d := range r.Deliveries {
							acks = append(acks, ack(d.First, d.Last, queue.Accept))
							done += d.Len()
						}
					}
				}
			})
		}
	}
}

func TestTrimmedBatchIsCompressedOnlyForFewRecords(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.Prefetch = 100 })
		b := record.NewBuilder().SetCodec(record.Gzip, record.DefaultLevel)
		random := rand.NewChaCha8([32]byte{})
		for range 8 {
			value := make([]byte, 50_000)
			random.Read(value[:2000])
			b.Append(time.Now().UnixMilli(), nil, value)
		}
		f.appendBuilt(b)
		w := f.worker()
		w.limits.MaxRecords = 1
		w.fetchSent("0-0×1", 0)
		w.limits.MaxRecords = 2
		w.fetchSent("1-2×1", 0, 1, 2, 3, 4, 5, 6, 7)
	})
}

func TestQuickWorkerGetsTrimmedBatchOnlyForFewRecords(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		f.appendKeys(record.Snappy, 2000, "a", "b", "a", "a", "a", "a", "a", "a")
		w := f.worker()
		w.fetchSent("0-1×1", 0, 1, 2, 3, 4, 5, 6, 7)
		w.ack("", ack(0, 1, queue.Accept))
		w.fetchSent("2-2×1", 2)
	})
}
