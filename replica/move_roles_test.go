package replica

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// otherLeader is broker 2 while it leads. Each of its records has a timestamp of its own.
type otherLeader struct {
	clock int64
	log   []int64 // the timestamp of the record at each offset
}

// batchAt returns a batch with the record at an offset, which it appends if it is at the end.
func (l *otherLeader) batchAt(t *testing.T, offset int64, epoch int32) []byte {
	if offset == int64(len(l.log)) {
		l.clock++
		l.log = append(l.log, l.clock)
	}
	b := record.Batch(batch(t, l.log[offset], 1))
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

// checkLog compares the partition's log with the timestamps that its records must have.
func (w *world) checkLog(p *Partition, want []int64) {
	w.t.Helper()
	log, err := p.Log()
	if err != nil || log.EndOffset() != int64(len(want)) {
		w.t.Fatalf("the log ends at %d, error %v; want %d", log.EndOffset(), err, len(want))
	}
	for at := log.StartOffset(); at < log.EndOffset(); {
		r, err := log.Reader.Read(at, 1, log.EndOffset(), true)
		if err != nil {
			w.t.Fatalf("read at %d: %v", at, err)
		}
		b := record.Batch(bytesOf(w.t, &r))
		if b.BaseOffset() != at || b.MaxTimestamp() != want[b.LastOffset()] {
			w.t.Fatalf("at %d there is a batch from %d to %d with timestamp %d, want %d", at, b.BaseOffset(), b.LastOffset(), b.MaxTimestamp(), want[at])
		}
		at = b.NextOffset()
	}
}

// A follower replicates from its leader while its replica moves. It lacks nothing afterwards.
func TestFollowerMoves(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.configure("t", func(c *config.Topic) { c.SegmentBytes = 3000 })
	w.start()
	p, _ := w.follows(0)
	var leader otherLeader
	var stop atomic.Bool
	var following sync.WaitGroup
	following.Go(func() {
		for !stop.Load() {
			r := p.roleState.Load()
			at := r.log.EndOffset()
			err := p.replicator.applyFetched(r, at, fetchedData{records: leader.batchAt(t, at, 0), highWatermark: at})
			if err != nil && !errors.Is(err, errNotFollowing) { // the log was replaced during the fetch
				t.Errorf("replicate the record at %d: %v", at, err)
				return
			}
		}
	})
	for range 5 {
		to := w.move(t0)
		poll.Until(t, "the replica is in "+to, func() bool { return w.dirOf(t0) == to })
	}
	stop.Store(true)
	following.Wait()
	if r := p.roleState.Load(); r.isAssignedLeader || r.leader != 2 || r.log.HighWatermark() != r.log.EndOffset()-1 {
		t.Errorf("leader %d, high watermark %d of %d", r.leader, r.log.HighWatermark(), r.log.EndOffset())
	}
	w.checkLog(p, leader.log[:p.roleState.Load().log.EndOffset()])
}

// The leadership changes twice while a replica moves. The first change replaces records that were copied
// already.
func TestLeadershipChangesDuringMove(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.configure("t", func(c *config.Topic) { c.SegmentBytes = 3000 })
	rate := quota.NewReplication(quota.Window{Samples: 11, Size: time.Second})
	rate.SetLimit(1) // a transfer of the first segment, and then a long pause
	w.replicas.mover.rate = rate
	w.start()
	p := w.leads(t0, 1, self, 2)
	leader := otherLeader{clock: 1000}
	appendOwn := func(n int) {
		for range n {
			leader.clock++
			leader.log = append(leader.log, leader.clock)
			mustAppend(t, p, produce, batch(t, leader.clock, 1))
		}
	}
	appendOwn(100)
	to := w.move(t0)
	poll.Until(t, "something is copied", func() bool {
		m, ok := w.store.Mover.Moving(t0)
		return ok && m.EndOffset() > 20
	})
	appendOwn(50)

	_, r := w.follows(2)
	leader.log = leader.log[:20]
	if err := p.replicator.applyDivergence(r, Divergence{Epoch: 1, EndOffset: 20}); err != nil {
		t.Fatal(err)
	}
	for range 70 {
		at := r.log.EndOffset()
		if err := p.replicator.applyFetched(r, at, fetchedData{records: leader.batchAt(t, at, 2), highWatermark: at}); err != nil {
			t.Fatal(err)
		}
	}
	w.leads(t0, 3, self, 2)
	appendOwn(20)
	if w.dirOf(t0) == to {
		t.Fatal("the move has ended too early")
	}
	rate.SetLimit(quota.NoReplicationLimit)
	poll.Until(t, "the replica is in "+to, func() bool { return w.dirOf(t0) == to })
	appendOwn(20)
	w.checkLog(p, leader.log)
	for epoch, end := range map[int32]int64{1: 20, 2: 90, 3: 130} {
		if at, got := p.roleState.Load().log.Metadata.EndOffsetForEpoch(epoch); at != epoch || got != end {
			t.Errorf("epoch %d ends at %d (epoch %d), want %d", epoch, got, at, end)
		}
	}
}

// full makes everything fail that takes room below a directory, from the first operation on for which
// begins returns true.
func full(dir string, begins func(vfstest.Call) bool) func(vfstest.Call) error {
	begun := false
	return func(c vfstest.Call) error {
		if !strings.HasPrefix(c.Name, dir+"/") {
			return nil
		}
		begun = begun || begins(c)
		if begun && (c.Op == vfstest.OpMkdir || c.Op == vfstest.OpWrite || c.Op == vfstest.OpAllocate || c.Op == vfstest.OpOpen && c.Creates) {
			return vfs.ErrNoSpace
		}
		return nil
	}
}

// If the target becomes full during the transfer, the partition stays where it is and is used on. It can move
// when there is room.
func TestMoveToDirThatBecomesFull(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.configure("t", func(c *config.Topic) { c.SegmentBytes = 20_000 })
	w.start()
	p := w.leads(t0, 1)
	for range 10 {
		mustAppend(t, p, produce, batch(t, 1, 1000))
	}
	from, to, segments := w.dirOf(t0), w.otherDir(t0), 0
	w.faults.Inject(full(to, func(c vfstest.Call) bool {
		if c.Op == vfstest.OpOpen && c.Creates && strings.HasSuffix(c.Name, ".log") {
			segments++
		}
		return segments == 5
	}))
	w.move(t0)
	poll.Until(t, "the move has ended", func() bool {
		_, moving := w.store.Mover.Moving(t0)
		return !moving
	})
	if at := w.dirOf(t0); at != from {
		t.Fatalf("the partition is in %s, not in %s", at, from)
	}
	mustAppend(t, p, produce, batch(t, 1, 1000))
	w.faults.Inject(nil)
	poll.Until(t, "the partition is in "+to, func() bool {
		if err := w.replicas.MoveToDir(t0, to); err != nil {
			t.Fatal(err)
		}
		return w.dirOf(t0) == to
	})
	mustAppend(t, p, produce, batch(t, 1, 1000))
	if log, err := p.Log(); err != nil || log.EndOffset() != 12_000 {
		t.Errorf("the log ends at %d, error %v", log.EndOffset(), err)
	}
}

// If the target becomes full just when the move completes, the old log is deleted all the same. So the
// partition can move back, or be deleted.
func TestTargetIsFullWhenMoveCompletes(t *testing.T) {
	for name, then := range map[string]func(t *testing.T, w *world, p *Partition, from string){
		"move back": func(t *testing.T, w *world, p *Partition, from string) {
			if err := w.replicas.MoveToDir(t0, from); err != nil {
				t.Fatal(err)
			}
			poll.Until(t, "the partition is back in "+from, func() bool { return w.dirOf(t0) == from })
			if r := mustAppend(t, p, produce, batch(t, 1, 1)); r.BaseOffset != 1000 {
				t.Errorf("the next record got offset %d", r.BaseOffset)
			}
		},
		"delete": func(t *testing.T, w *world, _ *Partition, _ string) {
			errs, err := w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{Partition: t0, LeaderEpoch: epochDuringDelete, Delete: true}})
			if err := errors.Join(append(errs, err)...); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "/a", "/b")
			w.start()
			p := w.leads(t0, 1)
			mustAppend(t, p, produce, batch(t, 1, 1000))
			from, to := w.dirOf(t0), w.otherDir(t0)
			w.faults.Inject(full(to, func(c vfstest.Call) bool { return c.Op == vfstest.OpRename && strings.HasSuffix(c.Name, "-future") }))
			w.move(t0)
			poll.Until(t, "the partition is in "+to, func() bool { return w.dirOf(t0) == to })
			poll.Until(t, "the old log is deleted", func() bool {
				_, err := w.faults.Stat(from + "/t-0")
				return err != nil
			})
			if _, err := p.Append(batch(t, 1, 1), produce); !vfs.IsNoSpace(err) || !errors.Is(err, kerr.KafkaStorageError) {
				t.Errorf("append to a full directory: %v", err)
			}
			then(t, w, p, from)
			for _, d := range w.store.Dirs() {
				if d.Err != nil {
					t.Errorf("%s is offline: %v", d.Path, d.Err)
				}
			}
		})
	}
}

// A partition can move away from a full directory. Records are accepted again at once.
func TestMoveAwayFromFullDir(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.start()
	p := w.leads(t0, 1)
	mustAppend(t, p, produce, batch(t, 1, 1000))
	from := w.dirOf(t0)
	w.faults.Inject(full(from, func(vfstest.Call) bool { return true }))
	if _, err := p.Append(batch(t, 1, 1), produce); !vfs.IsNoSpace(err) {
		t.Errorf("append to a full directory: %v", err)
	}
	to := w.move(t0)
	poll.Until(t, "the partition is in "+to, func() bool { return w.dirOf(t0) == to })
	if r := mustAppend(t, p, produce, batch(t, 1, 1)); r.BaseOffset != 1000 {
		t.Errorf("the next record got offset %d", r.BaseOffset)
	}
}
