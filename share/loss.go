package share

import "time"

// lossLogInterval is the least time between two log lines about the lost records of a share-partition.
const lossLogInterval = time.Minute

// losses says which of the queue's lost records are in the log. The lock of the share-partition guards it.
type losses struct {
	last     time.Time // when records were last lost
	unlogged int64
	logAfter time.Duration
}

// followLogStart lets the queue give up the records that the log has deleted. The caller holds mu, and q is
// not nil.
func (p *partition) followLogStart(logStart int64) {
	if n := p.q.FollowLogStart(logStart); n > 0 {
		p.losses.last = time.Now()
		p.losses.unlogged += n
		p.setTimer(p.losses.logAfter)
	}
}

// takeLosses returns the number of lost records that are to be logged now. The caller holds mu.
func (p *partition) takeLosses() (n int64) {
	l := &p.losses
	if l.unlogged == 0 {
		return 0
	}
	now := p.m.now()
	if now < l.logAfter && p.failure() == nil {
		p.setTimer(l.logAfter)
		return 0
	}
	n, l.unlogged, l.logAfter = l.unlogged, 0, now+lossLogInterval
	return n
}

func (p *partition) logLosses(n int64) {
	if n > 0 {
		p.warn("retention or DeleteRecords has removed records that a share group had not finished; add workers, or raise the topic's retention", "records", n)
	}
}
