package cluster

import (
	"maps"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// LinkReport is what fail-over tells the controller. It is immutable.
type LinkReport struct {
	// Links has the links that have been broken for long enough to act on them.
	Links Links
	// Unreachable has the faulty brokers that the controller's own requests do not reach.
	Unreachable map[int32]bool
	// Down has the unreachable brokers that show no sign of life in ZooKeeper either.
	Down map[int32]bool
	// Evictions are those that the votes allow. The controller makes each of them, unless a partition needs the broker.
	Evictions []zkmeta.Eviction
	// Membership is what the evictions rely on. It is nil without them.
	Membership *zkmeta.Membership
}

// Equal reports whether both say the same. The evictions follow from the rest.
func (r LinkReport) Equal(other LinkReport) bool {
	return r.Membership == other.Membership && r.SameFaults(other)
}

// SameFaults reports whether both say the same about links and brokers.
func (r LinkReport) SameFaults(other LinkReport) bool {
	return r.Links.Equal(other.Links) && maps.Equal(r.Unreachable, other.Unreachable) && maps.Equal(r.Down, other.Down)
}
