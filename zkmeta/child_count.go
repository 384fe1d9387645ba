package zkmeta

import "github.com/gracchus-mq/gracchus/zkmeta/session"

// Listing a node with very many children is costly. This file lets a reader tell from the node's Stat how many children were
// created and deleted since its last read.

// shortList is the number of children up to which a reader simply lists them. For so few, working with counts saves nothing.
const shortList = 64

// childCount counts the children of a node that were ever created and deleted. The difference between two counts is the
// number of changes in between. A reader that can account for that many changes need not list the children.
type childCount struct {
	parentZxid       int64  // the zxid that created the parent, which differs if it is created again; 0 before the first read
	lastChange       int64  // the last zxid that created or deleted a child
	created, deleted uint32 // modulo 2^31
}

func countChildren(s session.Stat) childCount {
	// Cversion is created + deleted, and NumChildren is created − deleted. So their sum is twice created, and their difference
	// is twice deleted. Cversion wraps around at 2^32, so after halving, the counts wrap around at 2^31.
	return childCount{
		parentZxid: s.Czxid,
		lastChange: s.Pzxid,
		created:    uint32(s.Cversion+s.NumChildren) / 2,
		deleted:    uint32(s.Cversion-s.NumChildren) / 2,
	}
}

// changesSince returns how many children were created and deleted after an earlier count of the same node.
func (c childCount) changesSince(earlier childCount) (created, deleted int) {
	const mask = 1<<31 - 1 // takes the differences modulo 2^31, so that they stay right if a count has wrapped around
	return int((c.created - earlier.created) & mask), int((c.deleted - earlier.deleted) & mask)
}

// isNewChild reports whether a child was created after an earlier count and before this one.
func (c childCount) isNewChild(earlier childCount, child session.Stat) bool {
	return earlier.lastChange < child.Czxid && child.Czxid <= c.lastChange
}
