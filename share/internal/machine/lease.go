package machine

import "time"

const (
	// confirmedFor is how long a leader hands out records after the share coordinator has accepted its
	// epochs. A leader that was paused or cut off may have a successor, whose members have finished them.
	confirmedFor = time.Second
)

// confirmation says how long the leader may hand out records.
type Confirmation struct {
	until time.Duration
	// began and ended are the times of the last successful request to the share coordinator.
	began, ended time.Duration
}

// note counts from the time at which a request began, because its response may be old after a pause of this
// broker. If the request before it was slow, too, then it is the coordinator that is slow. That time is added,
// or such a queue would never deliver.
func (c *Confirmation) Note(began, now time.Duration, err error) {
	if err != nil {
		return
	}
	usual := time.Duration(0)
	if began >= c.ended {
		usual = min(now-began, c.ended-c.began)
	}
	*c = Confirmation{max(c.until, began+usual+confirmedFor), began, now}
}

func (c *Confirmation) Expired(now time.Duration) bool { return now >= c.until }
