package share

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// compact replaces the segments of partition 0 by one that has only the records at some offsets.
func (f *fixture) compact(keep ...int64) {
	f.Helper()
	log := f.log()
	f.must(log.Tier.RollIfOlder(time.Second, time.Now().Add(time.Minute)))
	compaction, err := log.Compactor.Begin()
	f.must(err)
	replacement, err := compaction.Replace(log.Sealed())
	f.must(err)
	for offset := log.StartOffset(); offset < log.EndOffset(); {
		r, err := log.Reader.ReadAll(commitlog.Cursor{}, offset, log.EndOffset())
		f.must(err)
		data, err := r.AppendTo(nil)
		r.Release()
		for f.must(err); len(data) > 0; {
			var entry record.Batch
			entry, data, err = record.NextEntry(data)
			f.must(err)
			offset = record.EntryEnd(entry)
			if kept := f.retain(entry, keep...); len(kept) > 0 {
				f.must(replacement.Append(kept))
			}
		}
	}
	f.must(replacement.Finish(time.Now()))
	f.must(compaction.Done(log.EndOffset()))
}

// retain returns an entry with only the records at some offsets.
func (f *fixture) retain(entry record.Batch, keep ...int64) []byte {
	f.Helper()
	kept, _, err := new(record.Compactor).Retain(nil, entry, 1<<24, record.Horizon{}, func(o record.Outline) bool { return slices.Contains(keep, o.Offset) })
	f.must(err)
	return kept
}

// takeOneByOne wants each of the offsets as the only job of a fetch, and then nothing.
func (w *worker) takeOneByOne(offsets ...int64) {
	w.f.Helper()
	var acks []Ack
	for _, offset := range offsets {
		w.fetch(fmt.Sprintf("%d-%d×1", offset, offset), acks...)
		acks = []Ack{ack(offset, offset, queue.Accept)}
	}
	w.fetch("", acks...)
}

func (f *fixture) writes() int {
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	return f.store.writes
}

// oneJobAtATime has the ways in which a worker comes to get single jobs. All records must have the same key.
var oneJobAtATime = map[string]func(*queue.Rules, *Limits){
	"prefetch":     func(q *queue.Rules, _ *Limits) { q.Prefetch = 1 },
	"order":        func(q *queue.Rules, _ *Limits) { q.OrderByKey = true },
	"client limit": func(_ *queue.Rules, l *Limits) { l.MaxRecords, l.Exact = 1, true },
	"TTL":          func(q *queue.Rules, _ *Limits) { q.Prefetch, q.MessageTTL = 1, time.Hour },
}

func TestGapsAreNoJobs(t *testing.T) {
	for name, limit := range oneJobAtATime {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				w := f.worker()
				f.set(func(q *queue.Rules) { limit(q, &w.limits) })
				var keep []int64
				for _, codec := range allCodecs {
					for _, valueSize := range []int{1, 5000} { // large batches are cached and trimmed
						f.appendKeys(codec, valueSize, "a", "a") // goes as a whole
						first := f.log().EndOffset()
						f.appendKeys(codec, valueSize, slices.Repeat([]string{"a"}, 8)...)
						keep = append(keep, first+1, first+2, first+5)
					}
				}
				f.compact(keep...)
				w.takeOneByOne(keep...)
				f.wantStoredStart(f.log().EndOffset())
			})
		})
	}
}

func TestGapsInOldMessagesAreNoJobs(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.Prefetch = 1 })
		inner, err := record.Compress(nil, append(oldMessage(0, record.None, nil), oldMessage(3, record.None, nil)...), record.Gzip, record.DefaultLevel)
		f.must(err)
		f.appendAsFollower(oldMessage(1, record.None, nil), oldMessage(7, record.Gzip, inner))
		f.worker().takeOneByOne(1, 4, 7)
	})
}

func TestGapsInTieredRecordsAreNoJobs(t *testing.T) {
	for name, limit := range oneJobAtATime {
		t.Run(name, func(t *testing.T) {
			withTier(t, func(f *fixture, w *worker) {
				f.set(func(q *queue.Rules) { limit(q, &w.limits) })
				for _, first := range []int64{0, 10, 20} { // each fills a segment
					b := f.at(first)
					for range 6 {
						b.Append(time.Now().UnixMilli(), []byte("a"), make([]byte, 20_000))
					}
					f.appendAsFollower(f.retain(f.build(b, 0, 0), first+1, first+3))
				}
				f.offload()
				w.takeOneByOne(1, 3, 11, 13, 21, 23)
				f.wantStoredStart(26)
			})
		})
	}
}

// Gaps, empty batches, markers and aborted records lie between the jobs.
func TestPrefetchIsFilledWithRecords(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.Prefetch, q.ReadCommitted, q.OrderByKey = 3, true, ordered })
			aborted := f.build(f.at(8).SetProducer(7, 0, 0).SetTransactional(true), 2, 0)
			f.appendAsFollower(f.retain(f.build(f.at(0), 5, 0), 1, 3), record.AppendEmpty(nil, f.build(f.at(5), 3, 0)), aborted, f.marker(10, 7, false), f.build(f.at(20), 2, 0))
			w := f.worker()
			w.fetch("1-1×1 3-3×1 20-20×1")
			w.fetch("21-21×1", ack(3, 3, queue.Accept))
		})
	}
}

// A group without a prefetch gets each batch only once.
func TestFetchFinishesABatchWithGaps(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(6, 2)
		f.compact(0, 2, 4, 6)
		w := f.worker()
		w.limits.MaxRecords, w.limits.MaxBytes = 1, 1
		w.fetch("0-0×1 2-2×1 4-4×1")
		w.fetch("6-6×1")
	})
}

func TestRemovedRecordIsNotDeliveredAgain(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.Prefetch = 3 })
		f.appendKeys(record.None, 1, "a", "b", "c", "a", "b", "c")
		w := f.worker()
		w.fetch("0-2×1")
		f.compact(3, 4, 5)
		w.ack("", ack(0, 1, queue.Accept, queue.Release))
		time.Sleep(time.Minute) // the lock of offset 2 expires
		w.fetch("3-5×1")
		f.wantStoredStart(3)
	})
}

func TestRemovedRecordHoldsUpNoKey(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) {
			q.OrderByKey, q.SessionLock = true, true
			q.Backoff = []time.Duration{time.Hour}
		})
		f.appendKeys(record.None, 1, "waits", "runs", "stays", "waits", "runs", "stays")
		w := f.worker()
		w.fetch("0-2×1")
		w.ack("", ack(0, 0, queue.Release), ack(2, 2, queue.Release))
		f.compact(2, 3, 4, 5)
		time.Sleep(2 * unattendedInterval)
		w.fetch("3-3×1")
		w.fetch("") // the worker still runs offset 1
		w.fetch("4-4×1", ack(1, 1, queue.Release))
		w.fetch("")
	})
}

const (
	manyJobs = 20_000
	// fewWrites is enough for manyJobs, if they end in bulk.
	fewWrites = manyJobs / 100
)

// appendMany appends manyJobs records, whose keys take turns.
func (f *fixture) appendMany(keys ...string) {
	for range manyJobs / 500 {
		f.appendKeys(record.Snappy, 0, slices.Repeat(keys, 500/len(keys))...)
	}
}

func (f *fixture) wantFewWrites() {
	f.Helper()
	if n := f.writes(); n > fewWrites {
		f.Errorf("%d jobs took %d writes, want at most %d", manyJobs, n, fewWrites)
	}
}

func TestRemovedRecordsOfAKeyEndInBulk(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		f.appendMany("a")
		w := f.worker()
		w.fetch("0-0×1")
		w.fetch("") // reads all keys
		f.compact(manyJobs - 1)
		w.fetch("19999-19999×1", ack(0, 0, queue.Accept))
		f.wantFewWrites()
	})
}

func TestExpiredRecordsOfAKeyDieInBulk(t *testing.T) {
	if testing.Short() {
		t.Skip("it has many records")
	}
	race.Skip(t, "it is about many records, which the race detector makes slow")
	for _, c := range []struct {
		letters  string
		attended bool
		keys     []string
	}{
		{"", true, []string{"a"}}, {"dlq.jobs", true, []string{"a"}}, {"", false, []string{"a"}}, {"dlq.jobs", false, []string{"a"}},
		{"", true, []string{"a", "b"}},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			bubble(t, func(f *fixture) {
				f.set(func(q *queue.Rules) {
					q.OrderByKey, q.Prefetch = true, 1
					q.MessageTTL, q.DeadLetterTopic = time.Hour, c.letters
				})
				w := f.worker()
				w.fetch("")
				f.appendMany(c.keys...)
				time.Sleep(time.Minute)
				f.appendKeys(record.None, 0, "a", "a")
				f.set(func(q *queue.Rules) { q.MessageTTL = time.Minute - time.Second })
				if !c.attended {
					time.Sleep(2 * unattendedInterval)
					f.wantStoredStart(manyJobs)
				}
				w.takeOneByOne(manyJobs, manyJobs+1)
				f.wantFewWrites()
				if c.letters != "" {
					f.wantLettersInOrder(manyJobs)
				}
			})
		})
	}
}

// wantLettersInOrder wants one letter for each of the first offsets.
func (f *fixture) wantLettersInOrder(n int) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.letters) != n {
		f.Fatalf("there are %d letters, want %d", len(f.letters), n)
	}
	for offset, deadLetter := range f.letters {
		if !strings.Contains(deadLetter, fmt.Sprintf(" offset=%d ", offset)) {
			f.Fatalf("letter %d is %q", offset, deadLetter)
		}
	}
}

// The letters of one key must not take all locks. Its fresh job waits for them, also under a new leader.
func TestBlockedLettersOfAKeyHoldUpNoOtherKey(t *testing.T) {
	race.Skip(t, "it is about many records, which the race detector makes slow")
	bubble(t, func(f *fixture) {
		f.set(expireAfterAnHour)
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		block := func(err error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.lettersErr = err
		}
		block(kerr.NotEnoughReplicas)
		f.appendMany("a")
		time.Sleep(2 * time.Hour)
		f.appendKeys(record.None, 0, "a", "b")
		f.worker().takeOneByOne(manyJobs + 1)
		f.elect(2)
		f.elect(1)
		w := f.worker()
		w.fetch("")
		block(nil)
		w.limits.MaxWait = time.Minute
		w.takeOneByOne(manyJobs)
		f.wantLettersInOrder(manyJobs)
		f.wantFewWrites()
	})
}

// A record that has not expired keeps the expired ones behind it, so the letters stay in order.
func TestBulkExpiryEndsAtAYoungRecord(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(expireAfterAnHour)
		f.set(func(q *queue.Rules) { q.OrderByKey = true })
		b := record.NewBuilder()
		for _, age := range []time.Duration{2, 2, 0, 2, 2, 0} {
			b.Append(time.Now().Add(-age*time.Hour).UnixMilli(), []byte("a"), nil)
		}
		f.appendBuilt(b)
		w := f.worker()
		w.fetch("2-2×1")
		f.wantLetters("offset=0", "offset=1")
		w.fetch("5-5×1", ack(2, 2, queue.Accept))
		f.wantLetters("offset=3", "offset=4")
	})
}
