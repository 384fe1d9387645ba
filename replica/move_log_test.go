package replica

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// dirOf returns the log directory of a partition.
func (w *world) dirOf(tp protocol.TopicPartition) string {
	log, ok := w.store.Log(tp)
	if !ok {
		return ""
	}
	return log.Disk().Path()
}

// otherDir returns the log directory where the partition is not.
func (w *world) otherDir(tp protocol.TopicPartition) string {
	if w.dirOf(tp) == "/a" {
		return "/b"
	}
	return "/a"
}

func (w *world) move(tp protocol.TopicPartition) (to string) {
	w.t.Helper()
	to = w.otherDir(tp)
	if err := w.replicas.MoveToDir(tp, to); err != nil {
		w.t.Fatal(err)
	}
	return to
}

// Producers and consumers do not notice a move.
func TestMoveWhileInUse(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.configure("t", func(c *config.Topic) { c.SegmentBytes = 3000 })
	w.start()
	p := w.leads(t0, 1)
	var stop atomic.Bool
	var producing sync.WaitGroup
	appended := 0
	producing.Go(func() {
		for !stop.Load() {
			r, err := p.Append(batch(t, 1, 1, producer(7, 0, int32(appended))), produce)
			if err != nil || r.BaseOffset != int64(appended) || r.Duplicate {
				t.Errorf("append %d: %+v, %v", appended, r, err)
				return
			}
			appended++
		}
	})
	for range 5 {
		to := w.move(t0)
		poll.Until(t, "the partition is in "+to, func() bool { return w.dirOf(t0) == to })
	}
	stop.Store(true)
	producing.Wait()
	log, err := p.Log()
	if err != nil || log.EndOffset() != int64(appended) || log.HighWatermark() != int64(appended) {
		t.Fatalf("the log ends at %d with high watermark %d, error %v; want %d", log.EndOffset(), log.HighWatermark(), err, appended)
	}
	for from := int64(0); from < log.EndOffset(); {
		r, err := p.Read(ReadRequest{Offset: from, MaxBytes: 1, MinOne: true, ReplicaID: Consumer, CurrentLeaderEpoch: NoEpoch, LastFetchedEpoch: NoEpoch})
		if err != nil || r.Range.Len == 0 || r.Range.BaseOffset != from {
			t.Fatalf("read at %d: batch at %d of %d bytes, %v", from, r.Range.BaseOffset, r.Range.Len, err)
		}
		r.Range.Release()
		from++
	}
}

func TestMoveToDirErrors(t *testing.T) {
	w := newWorld(t, "/a", "/b")
	w.start()
	w.leads(t0, 1)
	w.view.Apply(cluster.Update{ControllerID: self, Brokers: []cluster.Broker{{ID: self}, {ID: 2}}, Topics: []cluster.TopicUpdate{
		{Name: "elsewhere", Partitions: []cluster.Partition{{Leader: 2, Replicas: []int32{2}, ISR: []int32{2}}}},
	}})
	for _, c := range []struct {
		topic, dir string
		want       error
	}{
		{"t", "/c", kerr.LogDirNotFound},
		{"t", "/a/", kerr.LogDirNotFound}, // as Kafka
		{"t", w.dirOf(t0), nil},
		{strings.Repeat("x", 214), "/a", kerr.InvalidTopicException},
		{"none", "/a", kerr.UnknownTopicOrPartition},
		{"elsewhere", "/a", kerr.ReplicaNotAvailable},
	} {
		if err := w.replicas.MoveToDir(protocol.TopicPartition{Topic: c.topic}, c.dir); !errors.Is(err, c.want) {
			t.Errorf("move %.20s to %s: %v, want %v", c.topic, c.dir, err, c.want)
		}
	}
	// The directory is remembered for both.
	for _, topic := range []string{"none", "elsewhere"} {
		tp := protocol.TopicPartition{Topic: topic}
		w.leads(tp, 1)
		if w.dirOf(tp) != "/a" {
			t.Errorf("%v was created in %s, not where it was to go", tp, w.dirOf(tp))
		}
	}
}

// syncBuilder is a strings.Builder for several goroutines.
type syncBuilder struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *syncBuilder) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuilder) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// A move that does not end can be cancelled, redirected, interrupted by a restart, and ends with the
// partition.
func TestMoveEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		w := newWorldOn(t, mem, "/a", "/b", "/c")
		w.replicas.mover.rate = quota.NewReplication(quota.Window{Samples: 11, Size: time.Second})
		w.replicas.mover.rate.SetLimit(1)
		var logged syncBuilder
		w.replicas.mover.logger = slog.New(slog.NewTextHandler(&logged, nil))
		w.start()
		p := w.leads(t0, 1)
		for range 10 {
			mustAppend(t, p, produce, batch(t, 1, 1000))
		}
		future := func() (dirs []string) {
			for _, d := range w.store.Dirs() {
				for _, p := range d.Partitions {
					if p.Future {
						dirs = append(dirs, d.Path)
					}
				}
			}
			return dirs
		}
		here := w.dirOf(t0)
		others := map[string][]string{"/a": {"/b", "/c"}, "/b": {"/a", "/c"}, "/c": {"/a", "/b"}}[here]
		for _, to := range []string{others[0], others[1], others[1], others[0]} {
			if err := w.replicas.MoveToDir(t0, to); err != nil {
				t.Fatal(err)
			}
			if got := future(); len(got) != 1 || got[0] != to {
				t.Fatalf("the partition moves to %v, not to %s", got, to)
			}
		}
		poll.Until(t, "something is copied", func() bool {
			m, ok := w.store.Mover.Moving(t0)
			return ok && m.EndOffset() > 0
		})
		if err := w.replicas.MoveToDir(t0, here); err != nil || len(future()) != 0 {
			t.Fatalf("the move was cancelled with %v, and there are future logs in %v", err, future())
		}
		if err := w.replicas.MoveToDir(t0, others[0]); err != nil {
			t.Fatal(err)
		}
		if errs, err := w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{Partition: t0, LeaderEpoch: epochDuringDelete, Delete: true}}); err != nil || errs[0] != nil {
			t.Fatal(err, errs)
		}
		if got := future(); len(got) != 0 {
			t.Errorf("after its deletion the partition moves to %v", got)
		}
		poll.Until(t, "the ends of all moves are logged", func() bool { return strings.Count(logged.String(), "has ended") == 4 })
		if n := strings.Count(logged.String(), "has cancelled"); n != 3 {
			t.Errorf("the log names %d cancellations, want 3:\n%s", n, logged.String())
		}
		if strings.Contains(logged.String(), "Disk error") {
			t.Errorf("no disk has failed, but the log says\n%s", logged.String())
		}
	})
}

func TestMovePausesOnlyForProducers(t *testing.T) {
	for _, producers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "/a", "/b")
			p := w.leads(t0, 1)
			for range 4 {
				if _, err := p.Append(largeBatch(t, 0), produce); err != nil {
					t.Fatal(err)
				}
			}
			if !producers {
				time.Sleep(pacing.ProducerTimeout)
			}
			move, err := w.store.Mover.Begin(t0, w.otherDir(t0))
			if err != nil {
				t.Fatal(err)
			}
			var writing time.Duration
			w.faults.Inject(func(c vfstest.Call) error {
				if c.Op == vfstest.OpWrite {
					time.Sleep(time.Microsecond)
					writing += time.Microsecond
				}
				return nil
			})
			defer w.faults.Inject(nil)
			begun := time.Now()
			err = w.replicas.mover.transfer(t.Context(), move)
			if paused := time.Since(begun) - writing; err != nil || move.Lag() != 0 || paused > 0 != producers {
				t.Errorf("with producers: %t, the transfer has paused for %v and lacks %d records; error %v", producers, paused, move.Lag(), err)
			}
		})
	}
}
