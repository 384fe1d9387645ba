package fetch

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// expectedFollowerWait limits the wait of a follower that is about to fetch more partitions.
const expectedFollowerWait = 10 * time.Millisecond

// delayedFollowers ends the fetches of followers early when this broker becomes the leader of more of their
// partitions. A follower has one request under way, so writes to those partitions would wait for its end.
//
// The follower could close its connection instead. But it would need a new session with all partitions, and the
// leader might read the abandoned request last, and take its old offsets for the current ones.
//
// Safe for concurrent use. A fetch asks expects under mu, so it either sees a new leadership or is ended by it.
type delayedFollowers struct {
	expects func(broker int32) bool

	mu      sync.Mutex
	brokers map[*Delayed]int32
}

// add registers a follower's fetch that has not started to wait.
func (f *delayedFollowers) add(d *Delayed) {
	req := d.collector.req
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.expects(req.Reader.ReplicaID) {
		req.MaxWait = min(req.MaxWait, expectedFollowerWait)
		return
	}
	d.followers = f
	f.brokers[d] = req.Reader.ReplicaID
}

func (f *delayedFollowers) remove(d *Delayed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.brokers, d)
}

func (f *delayedFollowers) roleChanged(e replica.RoleEvent) {
	if e.Role != replica.Leader {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for d, broker := range f.brokers {
		if f.expects(broker) {
			delete(f.brokers, d)
			go d.End(false) // it reads logs, and the controller's request must not wait for that
		}
	}
}
