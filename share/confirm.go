package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

const (
	// confirmedFor is how long a leader hands out records after the share coordinator has accepted its
	// epochs. A leader that was paused or cut off may have a successor, whose members have finished them.
	confirmedFor = time.Second
	// confirmWait is how long a fetch waits for the share coordinator, even if its MaxWait is shorter.
	confirmWait = 250 * time.Millisecond
)

// confirmation says how long the leader may hand out records.
type confirmation struct {
	until time.Duration
	// began and ended are the times of the last successful request to the share coordinator.
	began, ended time.Duration
}

// note counts from the time at which a request began, because its response may be old after a pause of this
// broker. If the request before it was slow, too, then it is the coordinator that is slow. That time is added,
// or such a queue would never deliver.
func (c *confirmation) note(began, now time.Duration, err error) {
	if err != nil {
		return
	}
	usual := time.Duration(0)
	if began >= c.ended {
		usual = min(now-began, c.ended-c.began)
	}
	*c = confirmation{max(c.until, began+usual+confirmedFor), began, now}
}

func (c *confirmation) expired(now time.Duration) bool { return now >= c.until }

// check asks the share coordinator whether the state is still the stored one. No records are acquired
// meanwhile. A new session calls it, because the offsets of a group can be reset while it has no members.
// A fetch calls it if the confirmation has expired. It would ask again at once, so it sets pause.
func (p *partition) check(pause bool) {
	p.mu.Lock()
	q, stateEpoch, leaderEpoch := p.q, p.stateEpoch, p.leaderEpoch
	if q == nil {
		p.mu.Unlock()
		return
	}
	p.checks++
	p.mu.Unlock()
	began := p.m.now()
	p.m.cfg.Store.Check(p.key, stateEpoch, leaderEpoch, func(err error) {
		end := func() {
			p.mu.Lock()
			p.checks--
			p.confirmed.note(began, p.m.now(), err)
			p.waiters.resumeForBytes()
			p.proceedAndUnlock()
		}
		if state.Stale(err) {
			p.reload(q)
		} else if err != nil && pause {
			time.AfterFunc(retryPause, end)
			return
		}
		end()
	})
}
