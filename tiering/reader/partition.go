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
	cursors    cursors // where its consumers read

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

// find returns the best run that covers an offset, or nil.
func (p *partition) find(s *remote.Segment, offset int64) (best *run) {
	for _, r := range p.runs[s.ID] {
		if !r.covers(offset) {
			continue
		}
		if best == nil || r.servesBetter(best, offset) {
			best = r
		}
	}
	return best
}

// servesBetter compares two runs that cover an offset.
func (r *run) servesBetter(other *run, offset int64) bool {
	// A consumer that has reached the batches of another one goes on with these, and does not download them again.
	end, otherEnd := r.checkedEnd().offset, other.checkedEnd().offset
	if bothReachOffset := offset <= min(end, otherEnd); bothReachOffset && end != otherEnd {
		return end > otherEnd
	}
	// The run whose last read was closest below the offset probably belongs to the same consumer.
	return r.distanceFromLastRead(offset) < other.distanceFromLastRead(offset)
}

// distanceFromLastRead returns how far an offset is beyond the run's last read. For an offset before that read, the difference wraps
// around to a huge number, so that find prefers other runs.
func (r *run) distanceFromLastRead(offset int64) uint64 { return uint64(offset - r.lastReadOffset) }
