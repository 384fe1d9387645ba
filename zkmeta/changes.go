package zkmeta

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ChangesNode is a node whose children are change notifications: persistent sequential
// nodes that name something that has changed. Brokers then read the changed thing itself.
type ChangesNode struct {
	Path   string // such as "/config/changes"
	Prefix string // of the children's names, such as "config_change_"
}

// notify creates a notification. If the response is lost there may be two, which is harmless.
func (z tree) notify(ctx context.Context, node ChangesNode, data []byte) error {
	_, err := z.doCreating(ctx, node.Path, session.Create(node.Path+"/"+node.Prefix, data, session.PersistentSequential))
	return err
}

// Changes reads the notifications below one node. One goroutine owns it.
//
// It remembers the names of the notifications that it has returned. Remembering only the highest sequence number, as Kafka
// does, is not enough: the numbers start again at 0 when the parent node is created again, and become negative after 2^31-1.
// All later changes would then be missed.
//
// Notifications stay for 15 minutes, so there can be many. In that case Changes avoids listing them. It computes the number
// of new ones from the parent's Stat, and reads them by their sequence numbers.
type Changes struct {
	tree          tree
	node          ChangesNode
	previousCount childCount      // how many children had been created and deleted at the last call of Next
	seen          map[string]bool // the names of the children that earlier calls have handled
	expiry        []expiring      // the notifications in seen, sorted by their time
}

// changes returns a reader whose first Next returns all existing notifications.
func (z tree) changes(node ChangesNode) *Changes {
	return &Changes{tree: z, node: node, seen: map[string]bool{}}
}

// NewChanges is what a call of [Changes.Next] has found.
type NewChanges struct {
	// Notifications has those that no earlier call has returned, oldest first.
	Notifications []Notification
	// Missed means that other notifications may have been deleted before they were read. The
	// caller then reads everything that the notifications are about. It is set at the first
	// call.
	Missed bool
	// Malformed has an error for each child that is not a notification.
	Malformed []error
}

// Next reads the notifications that it has not returned before, and deletes expired ones.
// The watch w fires when there are more. Next may be called again after an error.
func (n *Changes) Next(ctx context.Context, w *session.Watch) (NewChanges, error) {
	found, ok := n.readByNumber(ctx, w)
	if !ok {
		var err error
		if found, err = n.readByList(ctx, w); err != nil {
			return NewChanges{}, fmt.Errorf("read the notifications in %s: %w", n.node.Path, err)
		}
	}
	for _, f := range found.Notifications {
		n.seen[f.Name] = true
		n.scheduleExpiry(f)
	}
	n.deleteExpired(ctx)
	return found, nil
}

// readByNumber reads the new notifications without listing the children. It can compute their names, because a child's
// sequence number is the number of children that were created before it. ok is false if the caller must list the children
// instead: if there are only a few, after an error, or if a new child is gone or has another name.
func (n *Changes) readByNumber(ctx context.Context, w *session.Watch) (found NewChanges, ok bool) {
	if len(n.seen) <= shortList {
		return found, false
	}
	stat, err := n.tree.zk.ChildStat(ctx, n.tree.session, n.node.Path, w)
	if err != nil {
		return found, false
	}
	count := countChildren(stat)
	created, _ := count.changesSince(n.previousCount)
	parentReplaced := count.parentZxid != n.previousCount.parentZxid
	someAlreadyDeleted := created > int(stat.NumChildren) // more children are new than exist
	if parentReplaced || someAlreadyDeleted {
		return found, false
	}
	names := make([]string, created)
	for i := range names {
		names[i] = fmt.Sprintf("%s%010d", n.node.Prefix, int64(n.previousCount.created)+int64(i))
	}
	read, err := n.tree.readNotifications(ctx, n.node.Path, names)
	// A child with a computed name counts only if it was really created between the two counts.
	createdAtOtherTime := func(f Notification) bool { return !count.isNewChild(n.previousCount, f.stat) }
	if err != nil || len(read) != created || slices.ContainsFunc(read, createdAtOtherTime) {
		return found, false
	}
	n.previousCount = count
	return NewChanges{Notifications: read}, true
}

// readByList lists the children, reads the new notifications, and forgets the deleted ones.
func (n *Changes) readByList(ctx context.Context, w *session.Watch) (NewChanges, error) {
	r, err := n.tree.doCreating(ctx, n.node.Path, session.Children(n.node.Path, w))
	if err != nil {
		return NewChanges{}, err
	}
	count := countChildren(r.Stat)
	// At the first call, or if the parent was deleted and created again, nothing that was seen before counts.
	parentReplaced := count.parentZxid != n.previousCount.parentZxid
	found := NewChanges{Missed: parentReplaced}
	if parentReplaced {
		n.seen = nil
		n.expiry = nil
	}
	nextSeen := make(map[string]bool, len(r.Children)) // replaces n.seen, without the deleted children
	var unseen []string
	malformed := 0
	for _, name := range r.Children {
		_, err := sequenceNumber(name, n.node.Prefix)
		if err != nil {
			// Such a child keeps Kafka brokers from reading later notifications. This broker skips it.
			found.Malformed = append(found.Malformed, fmt.Errorf("in %s: %w", n.node.Path, err))
		}
		switch {
		case n.seen[name]:
			nextSeen[name] = true
		case err != nil:
			nextSeen[name] = true
			malformed++
		default: // Next adds the notification to n.seen once it has been read
			unseen = append(unseen, name)
		}
	}
	if found.Notifications, err = n.tree.readNotifications(ctx, n.node.Path, unseen); err != nil {
		return NewChanges{}, err
	}
	if created, _ := count.changesSince(n.previousCount); created != len(found.Notifications)+malformed {
		found.Missed = true // some new children were deleted before they could be read
	}
	n.previousCount = count
	n.seen = nextSeen
	n.expiry = slices.DeleteFunc(n.expiry, func(e expiring) bool { return !n.seen[e.name] })
	return found, nil
}
