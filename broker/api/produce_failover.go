package api

import (
	"time"

	"github.com/gracchus-mq/gracchus/replica"
)

// A produce with acks=1 waits for the in-sync replicas wherever fail-over could lose its records. This file decides when that wait ends
// without them.

// Evictions knows whether other brokers can replace this one. Each produce with acks=1 calls the methods, so they must be cheap.
type Evictions interface {
	// EvictionTimeout returns the silence after which other brokers can evict this one, or 0 if they cannot.
	EvictionTimeout() time.Duration
	// Unconfirmed reports whether this broker may have lost the leadership of its partitions without knowing it.
	Unconfirmed() bool
}

type noEvictions struct{}

func (noEvictions) EvictionTimeout() time.Duration { return 0 }
func (noEvictions) Unconfirmed() bool              { return false }

// needsFollowers reports whether another broker leads the partition already, is about to, or could at any time. That broker could lack
// the batch.
func (h *produce) needsFollowers(part *replica.Partition, result *replica.AppendResult) bool {
	return h.evictions.Unconfirmed() || !part.Committer.AcknowledgeNow(result, h.evictions.EvictionTimeout() > 0)
}

// minSyncWait is the least time that a produce gets for the sync of this broker's own disk. The time-out in a request is meant for
// followers, so a client that expects no wait for them may send a very short one.
const minSyncWait = 5 * time.Second

// waitLimits returns the produce's time-out, and the time after which it excuses late followers. patience is 0 if it never excuses them.
// Otherwise it is the eviction timeout, because a leader that is cut off is unconfirmed by then.
func (p *produceCall) waitLimits() (timeout, patience time.Duration) {
	requested := time.Duration(p.req.timeoutMS) * time.Millisecond
	switch {
	case p.req.acks == replica.AcksLeader:
		patience = p.evictions.EvictionTimeout()
		return max(requested, patience+minSyncWait), patience
	case p.wait.hasFollowers:
		return requested, 0
	}
	return max(requested, minSyncWait), 0
}

// excuseFollowers completes the waits of a partition, unless this broker may have been replaced.
func (h *produce) excuseFollowers(part *replica.Partition) {
	part.Committer.ExcuseFollowers()
	if !h.evictions.Unconfirmed() {
		part.Committer.ReleaseAcks(h.evictions.EvictionTimeout() > 0)
	}
}
