package share

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// lateStore stores at once, and responds later.
type lateStore struct{ *fakeStore }

func (s lateStore) Write(key state.Key, u state.Update, done func(bool, error)) {
	s.fakeStore.Write(key, u, func(full bool, err error) {
		time.AfterFunc(time.Duration(u.StartOffset%3)*time.Millisecond, func() { done(full, err) })
	})
}

// stress has what concurrent workers have seen.
type stress struct {
	*fixture
	ended atomic.Bool

	mu       sync.Mutex
	accepted map[int64]bool
	answered map[int64]time.Time // when its accept or reject was first answered
}

// Workers run side by side, disconnect and hang, while writes fail and the leadership comes and goes.
func TestWorkersUnderFaults(t *testing.T) {
	const records = 600
	for seed := range uint64(4) {
		bubble(t, func(f *fixture) {
			f.m.cfg.Store = lateStore{f.store}
			f.set(func(r *queue.Rules) {
				r.DeadLetterTopic, r.LockDuration, r.MaxRecordLocks = "dlq.jobs", 200*time.Millisecond, 30
				r.Backoff = []time.Duration{0, 50 * time.Millisecond}[:seed%3]
			})
			s := &stress{fixture: f, accepted: map[int64]bool{}, answered: map[int64]time.Time{}}
			var running sync.WaitGroup
			for i := range uint64(6) {
				running.Go(func() { s.work(rand.New(rand.NewPCG(seed, i))) })
			}
			random := rand.New(rand.NewPCG(seed, 99))
			for range records / 3 {
				f.produce(3)
				time.Sleep(time.Duration(random.IntN(8)) * time.Millisecond)
				switch random.IntN(25) {
				case 0:
					f.elect(2)
					f.elect(1)
				case 1:
					f.store.fail(kerr.CoordinatorNotAvailable)
				case 2, 3, 4, 5, 6:
					f.store.fail(nil)
				}
			}
			f.store.fail(nil)
			time.Sleep(10 * time.Second)
			s.ended.Store(true)
			running.Wait()
			f.wantStoredStart(records)
			letters := strings.Join(f.letters, "\n")
			for offset := range int64(records) {
				if !s.accepted[offset] && !strings.Contains(letters, fmt.Sprintf(" offset=%d ", offset)) {
					t.Errorf("seed %d: record %d is lost", seed, offset)
				}
			}
		})
	}
}

func (s *stress) work(random *rand.Rand) {
	var w *worker
	var acks []Ack
	for !s.ended.Load() {
		if w == nil {
			s.mu.Lock()
			w, acks = s.worker(), nil
			s.mu.Unlock()
			w.limits.MaxRecords, w.limits.Exact = 1+random.Int32N(8), random.IntN(2) == 0
		}
		began, sent, fetch := time.Now(), acks, w.begin(acks...)
		if acks = nil; random.IntN(30) == 0 {
			w.disconnect()
		}
		resp := <-fetch
		s.mu.Lock()
		for _, a := range sent { // without a response it may have been stored all the same
			s.accepted[a.First] = s.accepted[a.First] || a.Types[0] == queue.Accept
		}
		pause := time.Millisecond
		for _, r := range resp.Results {
			r.Release()
			for _, a := range sent {
				if _, ok := s.answered[a.First]; !ok && r.AckErr == nil && a.Types[0] != queue.Release {
					s.answered[a.First] = time.Now()
				}
			}
			for _, d := range r.Deliveries {
				for offset := d.First; offset <= d.Last; offset++ {
					if at, ok := s.answered[offset]; ok && at.Before(began) {
						s.Errorf("record %d comes again, although its acknowledgement was answered", offset)
					}
					acks = append(acks, ack(offset, offset, []byte{queue.Accept, queue.Accept, queue.Release, queue.Release, queue.Reject}[random.IntN(5)]))
				}
			}
		}
		s.mu.Unlock()
		if resp.Err != nil {
			w = nil
		} else if random.IntN(40) == 0 {
			pause = 300 * time.Millisecond
		}
		time.Sleep(pause)
	}
}
