package state

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

var walks = flag.Uint64("walks", 30, "the number of seeds of TestWalk")

// walkedKey is what the leader of a share-partition has written, and what was answered.
type walkedKey struct {
	mu                   sync.Mutex
	start, answeredStart int64
	written, answered    map[int64]bool // accepted offsets
}

// Under random faults, an acknowledgement that was answered is never lost, and none is made up.
func TestWalk(t *testing.T) {
	for seed := range *walks {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, func(l *lab) { walk(l, rand.New(rand.NewPCG(seed, 1))) }, func(s *Settings) {
				s.UpdatesPerSnapshot, s.PruneInterval, s.ColdSnapshotInterval = 5, 3*time.Second, 4*time.Second
			})
		})
	}
}

func walk(l *lab, random *rand.Rand) {
	var keys [4]walkedKey
	for n := range keys {
		keys[n].written, keys[n].answered = map[int64]bool{}, map[int64]bool{}
		l.open(l.clients[n%2], keyOf(int32(n)))
		l.write(l.clients[n%2], keyOf(int32(n)), 0)
	}
	heal := func() {
		l.log.Refuse(nil)
		l.log.Acknowledge(nil, false)
	}
	for range 400 {
		switch step := random.IntN(100); {
		case step < 70:
			n := min(random.IntN(len(keys)), random.IntN(len(keys))) // the last key is mostly idle
			keys[n].write(l.clients[n%2], keyOf(int32(n)), random)
		case step < 74:
			l.log.Hold(true)
		case step < 78:
			l.log.Acknowledge(kerr.RequestTimedOut, false)
		case step < 80:
			l.log.Refuse(kerr.NotEnoughReplicas)
		case step < 83:
			l.lose.Store(2)
		case step < 88:
			l.failOver()
		case step < 94:
			time.Sleep(time.Duration(random.IntN(12_000)) * time.Millisecond)
		default:
			heal()
			for n := range keys {
				keys[n].check(l, keyOf(int32(n)))
			}
		}
		synctest.Wait()
	}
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
	offset := k.start + min(random.Int64N(8), random.Int64N(8))
	b := Batch{offset, offset, Available, 1}
	if random.IntN(4) > 0 {
		b.State, k.written[offset] = Acknowledged, true
	}
	for k.written[k.start] {
		k.start++
	}
	start := k.start
	k.mu.Unlock()
	c.Write(key, Update{1, 1, start, []Batch{b}}, func(err error) {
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
	for o := s.StartOffset; o < k.start+8; o++ {
		final := slices.ContainsFunc(s.Batches, func(b Batch) bool { return b.State.Final() && b.First <= o && o <= b.Last })
		if k.answered[o] && !final || final && !k.written[o] {
			l.t.Fatalf("%v: offset %d was written: %v, answered: %v, but the state is %+v", key, o, k.written[o], k.answered[o], s)
		}
	}
}
