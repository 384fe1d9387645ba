package replica

import "time"

// repeatedExcuseTime keeps a link that flaps from stopping the producers again and again. If two excuses begin within this time, the
// second one holds for at least this time.
const repeatedExcuseTime = 30 * time.Second

// excuse lets a leader acknowledge records with acks=1 without its followers, because one of them is late. It is immutable.
type excuse struct {
	below      int64 // it holds while an in-sync follower lacks records below this offset
	began      time.Time
	isRepeated bool
}

// holds is false for a nil excuse.
func (e *excuse) holds(r *role) bool {
	if e == nil || !r.leads() {
		return false
	}
	if e.isRepeated && time.Since(e.began) < repeatedExcuseTime {
		return true
	}
	return e.below > r.log.HighWatermark() && e.below > r.endOn(r.maximalISR())
}

// ExcuseFollowers is called when a produce with acks=1 has waited for as long as a fail-over takes. ReleaseAcks can then complete it.
func (c *Committer) ExcuseFollowers() {
	r := c.roleState.Load()
	last := c.acks.excuse.Load()
	if !r.leads() || last.holds(r) {
		return
	}
	next := &excuse{below: r.log.EndOffset(), began: time.Now()}
	if !next.holds(r) { // the produce waits for this broker's own disk
		return
	}
	next.isRepeated = last != nil && time.Since(last.began) < repeatedExcuseTime
	c.acks.excuse.CompareAndSwap(last, next)
}
