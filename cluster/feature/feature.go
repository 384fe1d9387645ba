// Package feature lists the features. A feature is a named capability that works only while every broker of a cluster has it.
//
// To add a feature, add a row to the table. Each broker then registers its supported levels in ZooKeeper, and the brokers
// agree on one level. ApiVersions tells clients the supported levels and the agreed one.
package feature

import "slices"

// The names of the features.
const (
	ACL         = "acl.version"         // level 1: ACLs for networks (KIP-1276)
	Failover    = "failover.version"    // level 2: brokers replace a broker that has failed
	Group       = "group.version"       // level 1: consumer groups (KIP-848)
	Mirror      = "mirror.version"      // level 3: mirrors
	Queue       = "queue.version"       // level 1: the job settings of queues, such as a pause
	Relay       = "relay.version"       // level 2: relay topics
	Share       = "share.version"       // level 1: share groups (KIP-932)
	Streams     = "streams.version"     // level 1: streams groups (KIP-1071)
	Transaction = "transaction.version" // level 2: transactions of version 2 (KIP-890)
)

// The levels that a broker needs for any work with mirrors, or with relay topics.
const (
	MirrorLevel int16 = 3
	RelayLevel  int16 = 2
)

// Range has the levels of a feature that this release supports. Level 0 means off.
type Range struct {
	Name     string
	Min, Max int16 // as ApiVersions announces them
}

// table is sorted by name. Clients act on what brokers announce, so it must list only levels that are fully implemented.
var table = []Range{
	{Name: ACL, Min: 0, Max: 1},
	{Name: Failover, Min: 0, Max: 2},
	{Name: Group, Min: 0, Max: 1},
	{Name: Mirror, Min: 0, Max: MirrorLevel},
	{Name: Queue, Min: 0, Max: 1},
	{Name: Relay, Min: 0, Max: RelayLevel},
	{Name: Share, Min: 0, Max: 1},
	{Name: Streams, Min: 0, Max: 1},
	{Name: Transaction, Min: 0, Max: 2},
}

// Supported returns the features of this release, sorted by name.
func Supported() []Range { return slices.Clone(table) }

// IsSupported reports whether this release has a feature.
func IsSupported(name string) bool {
	return slices.ContainsFunc(table, func(r Range) bool { return r.Name == name })
}

// Finalized has the features that are on in a cluster. It is immutable.
type Finalized struct {
	// Epoch grows with each change. It is −1 while it is unknown.
	Epoch int64
	// Levels has the level of each feature that is on.
	Levels map[string]int16
}
