package cluster

import (
	"maps"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// LinkReport tells the controller which brokers, and which network links between brokers, have failed. Package failover builds
// the report from the votes of the brokers. It is immutable.
type LinkReport struct {
	// Links holds the links that have been broken for long enough to act on them. It also names the faulty brokers.
	Links Links
	// Unreachable holds the faulty brokers that the controller's own requests do not reach.
	Unreachable map[int32]bool
	// Down holds the unreachable brokers that show no sign of life in ZooKeeper either.
	Down map[int32]bool
	// Evictions lists the brokers whose registrations may be deleted, according to the votes. The controller carries out each
	// eviction, unless a partition needs the broker.
	Evictions []zkmeta.Eviction
	// Membership is the state of ZooKeeper on which the evictions are based. It is nil if there is no eviction.
	Membership *zkmeta.Membership
}

// Equal reports whether two reports are the same. It does not compare Evictions, which are derived from the other fields.
// Membership is compared as a pointer, so it must come from the same reading of ZooKeeper.
func (r LinkReport) Equal(other LinkReport) bool {
	return r.Membership == other.Membership && r.SameFaults(other)
}

// SameFaults reports whether two reports name the same broken links and failed brokers.
func (r LinkReport) SameFaults(other LinkReport) bool {
	return r.Links.Equal(other.Links) && maps.Equal(r.Unreachable, other.Unreachable) && maps.Equal(r.Down, other.Down)
}
