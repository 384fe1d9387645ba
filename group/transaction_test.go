package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// inTransaction is commitOf in the transaction of a producer.
func inTransaction(producer int64, group string, offsets ...int64) *Commit {
	c := commitOf(group, offsets...)
	c.Producer = &Producer{ID: producer, Epoch: 1}
	return c
}

// mark writes the marker of a producer's transaction into partition n, and returns what
// the coordinator is to be told when it is safe there.
func mark(t testing.TB, log *coordinatortest.Log, n int32, producer int64, commit bool) coordinator.Marker {
	t.Helper()
	_, end, err := log.Bounds(n)
	if err != nil {
		t.Fatal(err)
	}
	m := record.EndTxnMarker(producer, 1, 1, commit, 1)
	m.SetBaseOffset(end)
	log.Put(n, m)
	return coordinator.Marker{ProducerID: producer, Commit: commit, Offset: end}
}

// Offsets of a transaction are seen when it is committed, and by nobody if it is aborted.
func TestCommitInTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1))
		<-l.commit(inTransaction(7, g, 2, 3))
		l.expect(g, "t-0=1?")
		l.c.MarkerWritten(1, mark(t, log, 1, 8, true)) // somebody else's
		l.expect(g, "t-0=1?")
		l.c.MarkerWritten(1, mark(t, log, 1, 7, false))
		l.expect(g, "t-0=1")
		<-l.commit(inTransaction(7, g, 4, 5))
		<-l.commit(commitOf(g, 6)) // the later append counts
		end := mark(t, log, 1, 7, true)
		l.c.MarkerWritten(1, end)
		l.c.MarkerWritten(1, end)
		l.expect(g, "t-0=6 t-1=5")
		h, _ := l.c.groups.Get(g)
		if g := h.Lock(); g.size() != measureMemory(g) || len(g.offsets.transactions) != 0 {
			t.Errorf("%d bytes are counted, %d measured; transactions %v; want the same and none", g.size(), measureMemory(g), g.offsets.transactions)
		}
		h.Unlock()
		for _, b := range log.Batches(1) {
			if b.IsTransactional() != (b.ProducerID() >= 0) || b.IsTransactional() && !b.IsControl() && (b.ProducerEpoch() != 1 || b.BaseSequence() != 0) {
				t.Errorf("batch of producer %d with epoch %d and sequence number %d, transactional %v", b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.IsTransactional())
			}
		}
	})
}

// The log says which of a commit and a marker was first, in whatever order they are
// acknowledged.
func TestMarkerOvertakesCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		log.Hold(true)
		before := l.commit(inTransaction(7, g, 1))
		l.c.MarkerWritten(1, mark(t, log, 1, 7, true))
		log.Acknowledge(nil, true)
		<-before
		l.expect(g, "t-0=1")

		aborted := l.commit(inTransaction(7, g, 2))
		l.c.MarkerWritten(1, mark(t, log, 1, 7, false))
		after := l.commit(inTransaction(7, g, 3)) // in the next batch, behind the marker
		log.Acknowledge(nil, true)
		<-aborted
		synctest.Wait()
		l.expect(g, "t-0=1?")
		log.Acknowledge(nil, false)
		<-after
		l.expect(g, "t-0=1?")
		l.c.MarkerWritten(1, mark(t, log, 1, 7, true))
		l.expect(g, "t-0=3")
	})
}

// A commit that fails leaves nothing of the transaction behind.
func TestCommitInTransactionFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		log.Refuse(kerr.NotEnoughReplicas)
		c := inTransaction(7, g, 1)
		<-l.commit(c)
		if !errors.Is(c.Offsets[0].Err, kerr.CoordinatorNotAvailable) {
			t.Errorf("error %v, want CoordinatorNotAvailable", c.Offsets[0].Err)
		}
		l.expect(g, "")
		h, _ := l.c.groups.Get(g)
		defer h.Unlock()
		if g := h.Lock(); len(g.offsets.transactions) != 0 || g.size() != measureMemory(g) {
			t.Errorf("transactions %v, %d bytes counted, %d measured; want none and the same", g.offsets.transactions, g.size(), measureMemory(g))
		}
	})
}

// Who commits in a transaction need not say who it is, but if it does, that must be so.
// It may commit while its group rebalances, as in Kafka.
func TestMembersOfTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, g := newLeader(t)
		defer l.stop()
		m := l.member(g) // and waits for its assignment
		for _, c := range []struct {
			member     string
			generation int32
			want       error
		}{
			{"", NoGeneration, nil}, {m.MemberID, m.Generation, nil},
			{m.MemberID, m.Generation + 1, kerr.IllegalGeneration}, {"another", m.Generation, kerr.UnknownMemberID}, {"another", NoGeneration, kerr.UnknownMemberID},
		} {
			q := inTransaction(7, g, 1)
			q.MemberID, q.Generation = c.member, c.generation
			<-l.commit(q)
			is(t, fmt.Sprintf("member %q of generation %d", c.member, c.generation), q.Offsets[0].Err, c.want)
		}
	})
}

// A marker that comes during the load counts, once.
func TestMarkerDuringLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(inTransaction(7, g, 1))
		<-l.commit(inTransaction(8, g, 2, 3))
		l.follows(1, 6)
		log.Reads = make(chan struct{})
		l.leads(1, 7)
		synctest.Wait()
		seven := mark1(t, log, 7, true, 2)
		l.c.MarkerWritten(1, seven) // and the load reads it, too
		close(log.Reads)
		synctest.Wait()
		l.expect(g, "t-0=1?")
		l.c.MarkerWritten(1, mark(t, log, 1, 8, true))
		l.expect(g, "t-0=2 t-1=3")
	})
}

// mark1 is mark in partition 1 at a known offset, while the log is not read.
func mark1(t testing.TB, log *coordinatortest.Log, producer int64, commit bool, at int64) coordinator.Marker {
	t.Helper()
	m := record.EndTxnMarker(producer, 1, 1, commit, 1)
	m.SetBaseOffset(at)
	log.Put(1, m)
	return coordinator.Marker{ProducerID: producer, Commit: commit, Offset: at}
}

// Whatever happens, the memory says what the log says.
func TestTransactionsAreWhatTheLogSays(t *testing.T) {
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			log, l, g := newLeader(t)
			defer l.stop()
			var markers []coordinator.Marker // that the coordinator was not told of yet
			var queued [3]atomic.Int32       // records on their way to the log, by producer
			log.Appended = func(_ int32, b record.Batch) bool {
				if b.IsTransactional() {
					queued[b.ProducerID()].Add(-b.Count())
				}
				return true
			}
			for range 40 {
				producer := int64(rng.IntN(3))
				switch rng.IntN(7) {
				case 0, 1:
					// The next transaction begins after the coordinator was told of the end of the last.
					if !slices.ContainsFunc(markers, func(e coordinator.Marker) bool { return e.ProducerID == producer }) {
						queued[producer].Add(2)
						l.commit(inTransaction(producer, g, rng.Int64N(1000), rng.Int64N(1000)))
					}
				case 2:
					l.commit(commitOf(g, rng.Int64N(1000)))
				case 3:
					// What would come behind the marker is refused by the log (KIP-890).
					if synctest.Wait(); queued[producer].Load() == 0 {
						markers = append(markers, mark(t, log, 1, producer, rng.IntN(2) == 0))
					}
				case 4:
					log.Hold(true)
				case 5:
					log.Acknowledge(nil, rng.IntN(2) == 0)
				case 6:
					if len(markers) > 0 {
						l.c.MarkerWritten(1, markers[0])
						markers = markers[1:]
					}
				}
				if rng.IntN(2) == 0 {
					synctest.Wait()
				}
			}
			log.Acknowledge(nil, false)
			synctest.Wait()
			for _, e := range markers {
				l.c.MarkerWritten(1, e)
			}
			h, err := l.c.groups.Get(g)
			if err != nil {
				t.Fatal(err)
			}
			if h != nil {
				if g := h.Lock(); g.size() != measureMemory(g) {
					t.Errorf("seed %d: %d bytes are counted, %d measured", seed, g.size(), measureMemory(g))
				}
				h.Unlock()
			}
			live := l.committed(g)
			l.follows(1, 6)
			l.leads(1, 7)
			synctest.Wait()
			if loaded := l.committed(g); loaded != live {
				t.Errorf("seed %d: in memory there is %s, but in the log %s", seed, live, loaded)
			}
		})
	}
}
