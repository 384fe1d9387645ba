package share

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

func withLetters(t *testing.T, test func(f *fixture, w *worker)) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.DeadLetterTopic, r.CopyRecord, r.DeliveryLimit = "dlq.jobs", true, 2 })
		test(f, f.worker())
	})
}

func header(name, value string) record.Header {
	return record.Header{Key: []byte(name), Value: []byte(value)}
}

func (f *fixture) failLetters(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lettersErr = err
}

func TestContentOfLetters(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		f.removePeer()
		f.appendTo(jobs0, f.build(record.NewBuilder().SetCodec(record.Zstd, record.DefaultLevel), 3, 0, header("own", "x"), header(sharestatus.HeaderGroup, "forged")))
		w.fetch("0-2×1")
		w.fetch("2-2×2", ack(0, 2, queue.Accept, queue.Reject, queue.Release))
		f.wantLetters("v1 own=x topic=jobs partition=0 offset=1 group=g delivery.count=1 message=A consumer has rejected the record.")
		f.set(func(r *queue.Rules) { r.CopyRecord = false })
		time.Sleep(time.Minute)
		if f.status().DeadLetters != 2 || f.letters[0] != " topic=jobs partition=0 offset=2 group=g delivery.count=2 message=The record has reached the delivery limit. Its last lock has expired." {
			f.Errorf("letters %q", f.letters)
		}
		f.wantStoredStart(3)
	})
}

func TestLetterIsNeverGivenUp(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		f.failLetters(kerr.NotEnoughReplicas)
		f.produce(1, 1, 1)
		w.fetch("0-2×1")
		w.ack("", ack(0, 2, queue.Reject, queue.Reject, queue.Accept))
		since := time.Now()
		time.Sleep(time.Hour)
		s := f.status()
		if b := s.Blocked; s.Waiting != 2 || b == nil || b.Letters != 2 || b.SinceMS != since.UnixMilli() || !strings.Contains(b.Error, "NOT_ENOUGH_REPLICAS") {
			f.Fatalf("status %+v, blocked %+v", s, b)
		}
		f.wantLog("cannot write dead letters", 1)
		f.wantStoredStart(0)

		f.elect(2)
		f.elect(1)
		_, _, err := f.partition(jobs0).DeleteRecords(1)
		f.must(err)
		w.fetch("") // the rejects were answered
		f.failLetters(nil)
		time.Sleep(maxLetterPause)
		f.wantLetters("offset=0 group=g delivery.count=1 message=A consumer has rejected the record. The log no longer has it.", "v0 topic=jobs partition=0 offset=1")
		f.wantStoredStart(3)
		if s := f.status(); s.Blocked != nil || s.Lag() != 0 {
			f.Errorf("status %+v", s)
		}
	})
}

// slowStore blocks the writes of batches until free is closed, like a coordinator on a slow disk of this broker.
type slowStore struct {
	Store
	free chan struct{}
}

func (s slowStore) Write(key state.Key, u state.Update, done func(bool, error)) {
	if len(u.Batches) > 0 {
		<-s.free
	}
	s.Store.Write(key, u, done)
}

func TestLetterDoesNotWaitForTheWriteOfTheState(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		store := slowStore{f.store, make(chan struct{})}
		defer close(store.free)
		f.m.cfg.Store = store
		f.removePeer()
		f.set(func(r *queue.Rules) { r.DeliveryLimit = 1 })
		f.produce(1)
		w.fetch("0-0×1")
		time.Sleep(f.settings.Load().Queue.LockDuration)
		f.wantLetters("offset=0")
	})
}

func TestTurningLettersOffEndsTheWait(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		f.failLetters(kerr.NotEnoughReplicas)
		f.produce(1)
		w.fetch("0-0×1")
		w.ack("", ack(0, 0, queue.Reject))
		time.Sleep(time.Minute)
		f.set(func(r *queue.Rules) { r.DeadLetterTopic = "" })
		time.Sleep(maxLetterPause)
		f.wantStoredStart(1)
	})
}

func TestLargeLetters(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		f.maxLetters = 2000
		for _, size := range []int{1000, 5000, 1000} {
			f.appendTo(jobs0, f.build(record.NewBuilder(), 1, size, header("own", "x")))
		}
		w.fetch("0-2×1")
		w.ack("", ack(0, 2, queue.Reject))
		f.wantLetters("v0 own=x topic=jobs partition=0 offset=0", "v0 own=x topic=jobs partition=0 offset=2")
		time.Sleep(time.Hour)
		if b := f.status().Blocked; b == nil || b.Letters != 1 || !strings.Contains(b.Error, "offset 1") {
			f.Fatalf("the blocked letters are %+v", b)
		}
		f.wantLog("cannot write dead letters", 1)
		f.mu.Lock()
		f.maxLetters = 1 << 20
		f.mu.Unlock()
		time.Sleep(maxLetterPause)
		f.wantLetters("v0 own=x topic=jobs partition=0 offset=1")

		for range 30 { // several rounds
			f.appendTo(jobs0, f.build(record.NewBuilder(), 1, 30_000))
		}
		w.fetch("3-32×1")
		w.ack("", ack(3, 32, queue.Reject))
		f.wantLetters(strings.Fields(strings.Repeat("v0 ", 30))...)
	})
}

func TestLoopOfLettersEnds(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		for _, hops := range []string{"", "7", "8", "99999999999999999999999", "-3"} {
			headers := []record.Header{header(sharestatus.HeaderTopic, "earlier")}
			if hops != "" {
				headers = append(headers, header(sharestatus.HeaderHops, hops))
			}
			f.appendTo(jobs0, f.build(record.NewBuilder(), 1, 0, headers...))
		}
		w.fetch("0-4×1")
		w.ack("", ack(0, 4, queue.Reject))
		f.wantLetters("record. hops=1", "record. hops=8", "record. hops=1")
		f.wantLog("too often", 1)
		f.wantStoredStart(5)
	})
}

func TestRefusedLettersHoldUpNoOthers(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		const refused = lettersPerRound + 1
		f.maxLetters, w.limits.MaxRecords = 1000, refused
		f.appendTo(jobs0, f.build(record.NewBuilder().SetCodec(record.Zstd, record.DefaultLevel), refused, 1000))
		w.fetch("0-500×1")
		w.ack("", ack(0, refused-1, queue.Reject))
		f.produce(1)
		w.fetch("501-501×1")
		w.ack("", ack(refused, refused, queue.Reject))
		time.Sleep(maxLetterPause)
		f.wantLetters("v0 topic=jobs partition=0 offset=501")
		f.wantStoredStart(0)
	})
}

func TestLetterAllocatesNothingForAHeader(t *testing.T) {
	race.Skip(t, "it counts allocations")
	withLetters(t, func(f *fixture, _ *worker) {
		const headers = 1_000_000
		f.appendTo(jobs0, f.build(record.NewBuilder().SetCodec(record.LZ4, record.DefaultLevel), 1, 0, slices.Repeat([]record.Header{{Key: []byte{}}}, headers)...))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		letters, err := readDeadLetters(f.Context(), f.partition(jobs0), f.log(), []queue.DeadLetter{{}}, origin{withContent: true})
		runtime.ReadMemStats(&after)
		f.must(err)
		if n := after.TotalAlloc - before.TotalAlloc; n > 24*headers || cap(letters[0].batch) > headers/10 {
			f.Errorf("the letter has allocated %d bytes, and keeps %d", n, cap(letters[0].batch))
		}
		for r, err := range letters[0].batch.Records(4 * headers) {
			if err != nil || r.HeaderCount != headers+6 {
				f.Errorf("the letter has %d headers; error %v", r.HeaderCount, err)
			}
		}
	})
}

func TestUndecodableRecordIsLogged(t *testing.T) {
	withLetters(t, func(f *fixture, w *worker) {
		b := f.build(record.NewBuilder(), 1, 0)
		b[22] |= byte(record.Gzip)              // the attributes
		b.SetMaxTimestamp(1, record.CreateTime) // computes the checksum
		f.appendTo(jobs0, b)
		w.fetch("0-0×1")
		w.ack("", ack(0, 0, queue.Reject))
		f.wantLetters("cannot be decoded")
		f.wantLog("have no copy", 1)
	})
}
