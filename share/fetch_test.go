package share

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

func TestLimitsOfAFetch(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(10, 10, 10, 10, 10, 10, 10)
		w := f.worker()
		w.limits.MaxRecords = 5
		w.fetch("0-9×1") // up to the end of the batch
		w.limits.Exact = true
		w.fetch("10-14×1")
		w.limits.MaxRecords = 7
		w.fetch("15-21×1")
		w.limits.Exact, w.limits.MaxRecords, w.limits.MaxBytes = false, 500, 1
		w.fetch("22-29×1") // the first batch may exceed MaxBytes
		w.limits.MaxBytes, w.limits.BatchSize = 1<<20, 15
		w.fetch("30-49×1 50-69×1")
		w.fetch("3-3×2 7-7×2 65-65×2", ack(3, 3, queue.Release), ack(7, 7, queue.Release), ack(65, 65, queue.Release))
	})
}

func TestHugeBatchIsHandedOutInParts(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.MaxRecordLocks = 100 })
		f.produce(3000)
		w := f.worker()
		w.fetch("0-199×1")
		w.fetch("200-399×1", ack(0, 199, queue.Accept))
	})
}

func TestBacklogInManySegments(t *testing.T) {
	bubble(t, func(f *fixture) {
		for i := range 600 {
			f.appendTo(jobs0, f.build(record.NewBuilder(), 1, 100+i%7*900))
		}
		if f.log().SegmentCount() < 10 {
			f.Fatal("too few segments")
		}
		w := f.worker()
		var acks []Ack
		for next, n := int64(0), int64(1); next < 600; next, n = next+n, n%70+3 {
			last := min(next+n, 600) - 1
			w.limits.MaxRecords = int32(n)
			w.fetch(fmt.Sprintf("%d-%d×1", next, last), acks...)
			acks = []Ack{ack(next, last, queue.Accept)}
		}
		w.ack("", acks...)
		f.wantStoredStart(600)
	})
}

func TestPartitionsTakeTurns(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.worker()
		w.partitions, w.limits.MaxRecords = []PartitionID{jobs0, jobs1}, 1
		w.fetch("")
		for range 4 {
			f.produce(1)
			f.appendTo(jobs1, f.build(record.NewBuilder(), 1, 0))
		}
		for range 4 {
			f.describe(<-w.begin())
		}
		if s := f.m.Status("g"); s[0].Unacknowledged != 2 || s[1].Unacknowledged != 2 {
			f.Errorf("status %+v", s)
		}
	})
}

func TestOneRecordWakesOneWorker(t *testing.T) {
	bubble(t, func(f *fixture) {
		var fetches []<-chan Response
		var calls []*Call
		for range 20 {
			w := f.worker()
			w.limits.MaxWait, w.limits.MaxRecords, w.limits.Exact = time.Minute, 1, true
			fetches = append(fetches, w.begin())
			calls = append(calls, f.m.sessions.get(sessionKey{"g", w.id}).fetch)
			synctest.Wait()
		}
		woken := make(chan int, 100)
		for i, c := range calls {
			c.protect = func(run func()) func() { woken <- i; return run }
		}
		began := time.Now()
		f.produce(1)
		f.want(<-fetches[0], "0-0×1") // the one that has waited longest
		synctest.Wait()
		for len(woken) > 0 {
			if i := <-woken; i != 0 {
				f.Errorf("worker %d was woken, too", i)
			}
		}
		f.produce(3) // each passes the rest on
		for i := 1; i <= 3; i++ {
			f.want(<-fetches[i], fmt.Sprintf("%d-%d×1", i, i))
		}
		if waited := time.Since(began); waited != 0 {
			f.Errorf("the workers have waited for a timer: %v", waited)
		}
	})
}

func TestWaitingWorkerGetsWhatAnotherLoses(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.Backoff = []time.Duration{time.Minute, time.Hour} })
		f.produce(1)
		next := func(want string, after time.Duration, cause func()) *worker {
			w := f.worker()
			w.limits.MaxWait = 24 * time.Hour
			began, fetch := time.Now(), w.begin()
			synctest.Wait()
			cause()
			if f.want(<-fetch, want); time.Since(began) != after {
				f.Errorf("%s came after %v, want %v", want, time.Since(began), after)
			}
			return w
		}
		w := next("0-0×1", 0, func() {})
		w = next("0-0×2", time.Minute, func() { w.ack("", ack(0, 0, queue.Release)) })
		w = next("0-0×3", 0, w.disconnect)
		next("0-0×4", 30*time.Second+time.Hour, func() {}) // the worker hangs
		w.disconnect()
	})
}

func TestFullWindowOpens(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.MaxRecordLocks = 100 })
		f.produce(100, 100)
		a, b := f.worker(), f.worker()
		a.fetch("0-99×1")
		b.fetch("")
		fetch := b.begin()
		a.ack("", ack(0, 99, queue.Accept))
		f.want(<-fetch, "100-199×1")
	})
}

func TestMinBytes(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.worker()
		w.limits.MinBytes, w.limits.MaxWait = 2500, time.Second
		for _, c := range []struct {
			records int
			want    string
			after   time.Duration
		}{{3, "0-2×1", 0}, {2, "3-4×1", time.Second}} {
			began, fetch := time.Now(), w.begin()
			for range c.records {
				synctest.Wait()
				f.appendTo(jobs0, f.build(record.NewBuilder(), 1, 1000))
			}
			if f.want(<-fetch, c.want); time.Since(began) != c.after {
				f.Errorf("%s came after %v", c.want, time.Since(began))
			}
		}
	})
}

// A client that fetches ahead must not hold a good record in its last delivery when a poisoned one kills it.
func TestMemberHoldsOneLastAttempt(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.removePeer()
		f.set(func(r *queue.Rules) { r.DeliveryLimit = 3 })
		f.produce(3)
		for _, want := range []string{"0-2×1", "0-2×2"} {
			w := f.worker()
			w.fetch(want)
			w.disconnect()
			synctest.Wait()
		}
		w := f.worker()
		w.limits.MaxWait = time.Minute
		w.fetch("0-0×3")
		began := time.Now()
		if w.fetch(""); time.Since(began) != withheldWait {
			f.Errorf("the acknowledgement had to wait for %v", time.Since(began))
		}
		w.fetch("1-1×3", ack(0, 0, queue.Accept))
		w.disconnect()
		f.worker().fetch("2-2×3")
		if s := f.status(); s.Discarded != 1 {
			f.Errorf("status %+v", s)
		}
	})
}

func (f *fixture) at(offset int64) *record.Builder {
	return record.NewBuilder().SetBaseOffset(offset).SetLeaderEpoch(f.epoch)
}

func (f *fixture) marker(offset, producer int64, commit bool) []byte {
	b := record.EndTxnMarker(producer, 0, 0, commit, time.Now().UnixMilli())
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(f.epoch)
	return b
}

func TestTransactions(t *testing.T) {
	for committed, want := range map[bool]string{true: "2-3×1 6-7×1", false: "0-3×1 6-7×1 9-10×1"} {
		bubble(t, func(f *fixture) {
			f.set(func(r *queue.Rules) { r.ReadCommitted = committed })
			txn := func(offset, producer int64, sequence int32) []byte {
				return f.build(f.at(offset).SetProducer(producer, 0, sequence).SetTransactional(true), 2, 0)
			}
			f.appendAsFollower(txn(0, 7, 0), txn(2, 8, 0), f.marker(4, 7, false), f.marker(5, 8, true), txn(6, 7, 2), f.marker(8, 7, true), txn(9, 8, 2))
			w := f.worker()
			w.fetch(want)
			if committed {
				w.fetch("", ack(2, 3, queue.Accept), ack(6, 7, queue.Accept))
				f.wantStoredStart(9)
				f.appendAsFollower(f.marker(11, 8, false))
				w.fetch("")
				f.wantStoredStart(12) // the lag is 0
			}
		})
	}
}

func TestCompactedLog(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.appendAsFollower(f.build(f.at(5), 2, 0), record.AppendEmpty(nil, f.build(f.at(7), 3, 0)), f.build(f.at(50_000), 1, 0))
		w := f.worker()
		w.fetch("5-6×1 50000-50000×1")
		w.ack("", ack(5, 6, queue.Gap, queue.Accept), ack(50_000, 50_000, queue.Accept))
		f.wantStoredStart(50_001)
	})
}

// oldMessage returns a message of format 1.
func oldMessage(offset int64, codec record.Codec, value []byte) []byte {
	body := wire.AppendInt64([]byte{1, byte(codec)}, time.Now().UnixMilli())
	body = wire.AppendBytes(wire.AppendInt32(body, -1), value, false)
	head := wire.AppendInt32(wire.AppendInt64(nil, offset), int32(4+len(body)))
	return append(binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(body)), body...)
}

func TestOldMessageFormat(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.DeadLetterTopic, r.CopyRecord = "dlq.jobs", true })
		inner, err := record.Compress(nil, append(oldMessage(0, record.None, []byte("b")), oldMessage(1, record.None, []byte("c"))...), record.Gzip, record.DefaultLevel)
		f.must(err)
		f.appendAsFollower(oldMessage(0, record.None, []byte("a")), oldMessage(2, record.Gzip, inner), oldMessage(3, record.None, nil))
		w := f.worker()
		w.limits.MaxRecords, w.limits.Exact = 2, true
		w.fetch("0-1×1")
		w.fetch("2-3×1")
		w.ack("", ack(0, 3, queue.Reject, queue.Accept, queue.Reject, queue.Accept))
		f.wantLetters("a topic=jobs partition=0 offset=0", "c topic=jobs partition=0 offset=2")
	})
}

func TestLogStartPassesTheGroup(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(10, 10, 10)
		w := f.worker()
		w.limits.MaxRecords = 10
		w.fetch("0-9×1")
		w.ack("", ack(0, 9, queue.Release))
		_, _, err := f.partition(jobs0).DeleteRecords(25)
		f.must(err)
		w.fetch("25-29×1")
		f.wantStoredStart(25)
	})
}

func TestOffsetReset(t *testing.T) {
	for name, c := range map[string]struct {
		byDuration time.Duration
		start      int64
	}{"latest": {0, 4}, "by duration": {90 * time.Minute, 2}, "no record is so young": {time.Minute, 4}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				f.set(func(r *queue.Rules) {
					r.OffsetReset.Earliest, r.OffsetReset.ByDuration, r.OffsetReset.Duration = false, c.byDuration > 0, c.byDuration
				})
				for range 2 {
					f.produce(2)
					time.Sleep(time.Hour)
				}
				f.describe(<-f.worker().begin())
				f.wantStoredStart(c.start)
			})
		})
	}
}
