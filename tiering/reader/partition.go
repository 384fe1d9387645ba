package reader

import (
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// partition has the runs of a partition: the pieces of its remote segments that are in memory. It wakes the reads that wait for them.
// The cache's lock guards it.
type partition struct {
	runs       map[remote.SegmentID][]*run
	lookupTask task // background work that waits until the catalog lists a segment
	usedAt     time.Time

	// A read that lacks its batches has two ways to wait. Either it blocks until changed is closed. Or it returns, and its Fetch
	// request waits outside of this package for a call of wakeFetches. In both cases the read creates changed.
	changed     chan struct{} // nil if nobody waits
	wakeFetches func()        // may be nil
}

// nextWake returns a channel that the next wake closes.
func (p *partition) nextWake() <-chan struct{} {
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

// wake ends both kinds of waits.
func (p *partition) wake() {
	if p.changed == nil {
		return
	}
	close(p.changed)
	p.changed = nil
	if p.wakeFetches != nil {
		p.wakeFetches()
	}
}

// find returns a run that covers an offset, or nil. Of several runs, it takes the one whose last read was closest
// below the offset, because that run probably belongs to the same consumer.
func (p *partition) find(s *remote.Segment, offset int64) (best *run) {
	for _, r := range p.runs[s.ID] {
		if !r.covers(offset) {
			continue
		}
		if best == nil || r.distanceFromLastRead(offset) < best.distanceFromLastRead(offset) {
			best = r
		}
	}
	return best
}

// distanceFromLastRead returns how far an offset is beyond the run's last read. For an offset before that read, the difference wraps
// around to a huge number, so that find prefers other runs.
func (r *run) distanceFromLastRead(offset int64) uint64 { return uint64(offset - r.lastReadOffset) }
