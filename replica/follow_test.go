package replica

import (
	"errors"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// follows makes this broker a follower of broker 2.
func (w *world) follows(epoch int32) (*Partition, *role) {
	w.t.Helper()
	w.apply(RoleChange{Partition: t0, TopicID: tID, Leader: 2, LeaderEpoch: epoch, PartitionEpoch: epoch, Replicas: []int32{self, 2}, ISR: []int32{self, 2}, IsNew: epoch == 0})
	p, err := w.replicas.Partition(t0)
	if err != nil {
		w.t.Fatal(err)
	}
	return p, p.roleState.Load()
}

// leadersBatch returns a batch as a leader stores it.
func leadersBatch(t testing.TB, base int64, epoch int32, n int) []byte {
	b := record.Batch(batch(t, 1000, n))
	b.SetBaseOffset(base)
	b.SetLeaderEpoch(epoch)
	return b
}

// A response of an old leader does not change the log after the role has changed: it neither
// appends nor truncates.
func TestOldLeaderCannotChangeLog(t *testing.T) {
	for name, change := range map[string]func(w *world){
		"follows in a new epoch": func(w *world) { w.follows(1) },
		"leads":                  func(w *world) { w.leads(t0, 1, self, 2) },
		"deleted": func(w *world) {
			if _, err := w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{Partition: t0, LeaderEpoch: -2, Delete: true}}); err != nil {
				w.t.Fatal(err)
			}
		},
		"stopped": func(w *world) {
			if _, err := w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{Partition: t0, LeaderEpoch: 0}}); err != nil {
				w.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			p, old := w.follows(0)
			if err := p.replicator.applyFetched(old, 0, fetchedData{records: leadersBatch(t, 0, 0, 3), highWatermark: 2, logStart: 0}); err != nil {
				t.Fatal(err)
			}
			log := old.log
			if log.EndOffset() != 3 || log.HighWatermark() != 2 {
				t.Fatalf("the log ends at %d with high watermark %d, want 3 and 2", log.EndOffset(), log.HighWatermark())
			}
			change(w)
			if err := p.replicator.applyFetched(old, 3, fetchedData{records: leadersBatch(t, 3, 0, 3), highWatermark: 6}); !errors.Is(err, errNotFollowing) {
				t.Errorf("records of an old leader: error %v, want errNotFollowing", err)
			}
			if err := p.replicator.applyDivergence(old, Divergence{0, 1}); !errors.Is(err, errNotFollowing) {
				t.Errorf("divergence from an old leader: error %v, want errNotFollowing", err)
			}
			if log.EndOffset() != 3 {
				t.Errorf("the log ends at %d after the old leader's response, want 3", log.EndOffset())
			}
		})
	}
}

// An incomplete batch at the end of a response is fetched again. A damaged one is not written.
func TestFetchedRecordsAreChecked(t *testing.T) {
	w := newWorld(t)
	p, r := w.follows(0)
	two := append(leadersBatch(t, 0, 0, 3), leadersBatch(t, 3, 0, 3)...)
	if err := p.replicator.applyFetched(r, 0, fetchedData{records: two[:len(two)-1], highWatermark: 0}); err != nil || r.log.EndOffset() != 3 {
		t.Fatalf("with an incomplete second batch the log ends at %d, error %v; want 3", r.log.EndOffset(), err)
	}
	damaged := leadersBatch(t, 3, 0, 3)
	damaged[len(damaged)-1]++
	if err := p.replicator.applyFetched(r, 3, fetchedData{records: damaged}); err == nil || r.log.EndOffset() != 3 {
		t.Errorf("with a damaged batch the log ends at %d, error %v; want 3 and an error", r.log.EndOffset(), err)
	}
	if err := p.replicator.applyFetched(r, 3, fetchedData{records: leadersBatch(t, 2, 0, 3)}); !errors.Is(err, commitlog.ErrUnexpectedOffset) {
		t.Errorf("records that the log already has: error %v, want ErrUnexpectedOffset", err)
	}
}

// Otherwise writes would wait for the broker while it closes its logs, and again when it has registered.
func TestStoppingBrokerFollowsOnlyInISR(t *testing.T) {
	w := newWorld(t)
	expect := func(epoch int32, want bool, isr ...int32) {
		t.Helper()
		w.apply(RoleChange{Partition: t0, TopicID: tID, Leader: 2, LeaderEpoch: epoch, Replicas: []int32{self, 2}, ISR: isr})
		if got := w.replicas.table.get(t0).roleState.Load().following(); got != want {
			t.Errorf("following is %v, want %v", got, want)
		}
	}
	expect(1, true, 2)
	w.replicas.PrepareStop(t.Context())
	expect(2, true, 2, self)
	expect(3, false, 2)
}
