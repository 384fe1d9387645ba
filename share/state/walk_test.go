package state

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
)

// walkedKey is what the leader of a share-partition has written, and what was answered.
type walkedKey struct {
	mu                   sync.Mutex
	spread               int64 // of the offsets that are written
	start, answeredStart int64
	written, answered    map[int64]bool // accepted offsets
}

// Under random faults, an acknowledgement that was answered is never lost, and none is made up.
func TestWalk(t *testing.T) {
	randomwalk.Run(t, 30/race.Every(t), func(t *testing.T, random *randomwalk.Walk) {
		bubble(t, func(l *lab) { walk(l, random, 8) }, func(s *Settings) {
			s.UpdatesPerSnapshot, s.PruneInterval, s.ColdSnapshotInterval = 5, 3*time.Second, 4*time.Second
		})
	})
}

// The same holds for states that are packed, have snapshots in parts, and are read in pages.
func TestWalkWithLargeStates(t *testing.T) {
	randomwalk.Run(t, 30/race.Every(t), func(t *testing.T, random *randomwalk.Walk) {
		bubble(t, func(l *lab) { l.shrinkLimits(); walk(l, random, 30) }, func(s *Settings) {
			s.UpdatesPerSnapshot = 2
			s.PruneInterval, s.ColdSnapshotInterval = 3*time.Second, 4*time.Second
		})
	})
}

func walk(l *lab, w *randomwalk.Walk, spread int64) {
	random := w.Rand
	var keys [4]walkedKey
	for n := range keys {
		keys[n].written, keys[n].answered = map[int64]bool{}, map[int64]bool{}
		keys[n].spread = spread
		l.open(l.clients[n%2], keyOf(int32(n)))
		l.write(l.clients[n%2], keyOf(int32(n)), 0)
	}
	heal := func() {
		l.log.Refuse(nil)
		l.log.Acknowledge(nil, false)
	}
	w.Repeat(400, func() {
		w.Take(
			randomwalk.Step(70, "write", func() {
				n := min(random.IntN(len(keys)), random.IntN(len(keys))) // the last key is mostly idle
				keys[n].write(l.clients[n%2], keyOf(int32(n)), random)
			}),
			randomwalk.Step(4, "hold appends", func() { l.log.Hold(true) }),
			randomwalk.Step(10, "acknowledge an append", func() { l.log.Acknowledge(nil, true) }),
			randomwalk.Step(4, "time out appends", func() { l.log.Acknowledge(kerr.RequestTimedOut, false) }),
			randomwalk.Step(2, "refuse appends", func() { l.log.Refuse(kerr.NotEnoughReplicas) }),
			randomwalk.Step(3, "lose responses", func() { l.lose.Store(2) }),
			randomwalk.Step(5, "fail over", func() { l.failOver() }),
			randomwalk.Step(6, "wait", func() { time.Sleep(time.Duration(random.IntN(12_000)) * time.Millisecond) }),
			randomwalk.Step(6, "heal and check", func() {
				heal()
				for n := range keys {
					keys[n].check(l, keyOf(int32(n)))
				}
			}),
		)
		synctest.Wait()
	})
	heal()
	l.failOver()
	for n := range keys {
		keys[n].check(l, keyOf(int32(n)))
	}
	if start, _ := l.bounds(); start == 0 {
		l.t.Error("the log was never cut")
	}
}

func (k *walkedKey) write(c *Client, key Key, random *rand.Rand) {
	k.mu.Lock()
	offset := k.start + min(random.Int64N(k.spread), random.Int64N(k.spread))
	b := Batch{First: offset, Last: offset, State: Available, Count: 1, DueMS: someTimeMS + offset}
	if random.IntN(4) > 0 {
		b.State, k.written[offset] = Acknowledged, true
	}
	for k.written[k.start] {
		k.start++
	}
	start := k.start
	k.mu.Unlock()
	c.Write(key, Update{1, 1, start, []Batch{b}}, func(_ bool, err error) {
		k.mu.Lock()
		defer k.mu.Unlock()
		if err == nil {
			k.answeredStart, k.answered[offset] = max(k.answeredStart, start), k.answered[offset] || b.State.Final()
		}
	})
}

func (k *walkedKey) check(l *lab, key Key) {
	s, err := read(l.clients[key.Partition%2], key, 1)
	l.is("read", err, nil)
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.StartOffset < k.answeredStart || s.StartOffset > k.start {
		l.t.Fatalf("%v starts at %d, want %d to %d", key, s.StartOffset, k.answeredStart, k.start)
	}
	batches := slices.Collect(s.All())
	if slices.ContainsFunc(batches, func(b Batch) bool { return b.State == Available && b.DueMS != someTimeMS+b.Last }) {
		l.t.Fatalf("%v has a wrong due time: %+v", key, batches)
	}
	for o := s.StartOffset; o < k.start+k.spread; o++ {
		final := slices.ContainsFunc(batches, func(b Batch) bool { return b.State.Final() && b.First <= o && o <= b.Last })
		if k.answered[o] && !final || final && !k.written[o] {
			l.t.Fatalf("%v: offset %d was written: %v, answered: %v, but the state is %+v", key, o, k.written[o], k.answered[o], batches)
		}
	}
}
