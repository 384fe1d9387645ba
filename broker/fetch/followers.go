package fetch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// expectedFollowerWait limits the wait of a follower that is about to fetch more partitions.
const expectedFollowerWait = 10 * time.Millisecond

// delayedFollowers ends the fetches of followers early when this broker becomes the leader of more of their
// partitions. A fetcher has one request under way, so writes to those partitions would wait for its end.
//
// The follower could close its connection instead. But it would need a new session with all partitions, and the
// leader might read the abandoned request last, and take its old offsets for the current ones.
//
// Safe for concurrent use. A fetch looks under its follower's lock, so it either sees a new leadership or is ended by it.
type delayedFollowers struct {
	expects     func(broker int32) bool // takes a lock that all followers share
	leaderships atomic.Int64            // how many have begun
	byBroker    sync.Map                // of *delayedFollower
}

// delayedFollower has the waiting fetches of one broker.
type delayedFollower struct {
	mu      sync.Mutex
	fetches map[*Delayed]struct{}
	settled int64 // the number of leaderships at which none has expected this broker, or −1
}

func (f *delayedFollowers) of(broker int32) *delayedFollower {
	found, ok := f.byBroker.Load(broker)
	if !ok {
		found, _ = f.byBroker.LoadOrStore(broker, &delayedFollower{fetches: map[*Delayed]struct{}{}, settled: -1})
	}
	return found.(*delayedFollower)
}

// add registers a follower's fetch that has not started to wait.
func (f *delayedFollowers) add(d *Delayed) {
	req := d.collector.req
	follower := f.of(req.Reader.ReplicaID)
	follower.mu.Lock()
	defer follower.mu.Unlock()
	leaderships := f.leaderships.Load()
	if follower.settled != leaderships && f.expects(req.Reader.ReplicaID) {
		req.MaxWait = min(req.MaxWait, expectedFollowerWait)
		return
	}
	follower.settled = leaderships
	follower.fetches[d] = struct{}{}
	d.follower = follower
}

func (f *delayedFollower) remove(d *Delayed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.fetches, d)
}

func (f *delayedFollowers) roleChanged(e replica.RoleEvent) {
	if e.Role != replica.Leader {
		return
	}
	f.leaderships.Add(1)
	for broker, follower := range f.byBroker.Range {
		f.endIfExpected(broker.(int32), follower.(*delayedFollower))
	}
}

func (f *delayedFollowers) endIfExpected(broker int32, follower *delayedFollower) {
	follower.mu.Lock()
	defer follower.mu.Unlock()
	if len(follower.fetches) == 0 || !f.expects(broker) {
		return
	}
	for d := range follower.fetches {
		go d.End(false) // it reads logs, and the controller's request must not wait for that
	}
	clear(follower.fetches)
}
