package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// TopicList follows the names of all topics, or of those that are to be deleted. One goroutine at a time may use it.
//
// ZooKeeper does not tell which topics have changed, and listing all of them is costly. TopicList avoids that with two aids:
//   - The Stat of the topics' parent node tells how many children were ever created and deleted (see childCount).
//   - A journal in memory has the names of the topics that this process has recently created or deleted.
//
// If the topics in the journal account for all newly counted changes, TopicList reads only those topics. So creating a topic
// costs the same however many there are. Otherwise it lists all topics. That happens after changes by other processes, and if
// a topic has come and gone between two calls.
type TopicList struct {
	tree    tree
	parent  string // the znode whose children are named after the topics
	journal *topicJournal
	names   map[string]bool // the topics at the last call of Next
	count   childCount      // the counts of creations and deletions that names reflects
	cursor  int             // a position in the journal; names reflects all writes before it
}

// NewList returns a reader whose first Next returns all topics.
func (s *Topics) NewList() *TopicList {
	return &TopicList{tree: s.tree, parent: TopicsPath, journal: &s.journals.topics}
}

// NewDeletionRequestList returns a reader of the topics that are to be deleted. For this reader, a topic is created with its request,
// and deleted with it.
func (s *Topics) NewDeletionRequestList() *TopicList {
	return &TopicList{tree: s.tree, parent: DeleteTopicsPath, journal: &s.journals.deletionRequests}
}

// TopicChanges is what a call of [TopicList.Next] has found. The names are sorted.
type TopicChanges struct {
	// Complete means that Created lists all topics, old and new. Deleted is then empty: every topic that is not in Created is gone.
	Complete         bool
	Created, Deleted []string
}

// Has reports whether a topic existed at the last call of Next.
func (l *TopicList) Has(name string) bool { return l.names[name] }

// Names yields the topics that existed at the last call of Next, in no order.
func (l *TopicList) Names() iter.Seq[string] { return maps.Keys(l.names) }

// Next returns the changes since its last successful call. w fires when a topic is created or deleted.
func (l *TopicList) Next(ctx context.Context, w *session.Watch) (TopicChanges, error) {
	cursor := l.journal.end() // taken before the reads, so that the next call still sees a write that ends during them
	if changes, ok := l.readOwnChanges(ctx, w); ok {
		l.cursor = cursor
		return changes, nil
	}
	r, err := l.tree.doOne(ctx, session.Children(l.parent, w))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return TopicChanges{}, fmt.Errorf("list the topics in %s: %w", l.parent, err)
	}
	l.names = make(map[string]bool, len(r.Children))
	l.count = countChildren(r.Stat)
	l.cursor = cursor
	for _, name := range r.Children {
		l.names[name] = true
	}
	slices.Sort(r.Children)
	return TopicChanges{Complete: true, Created: r.Children}, nil
}

// readOwnChanges finds the changes by reading only the topics in the journal. ok is false if the caller must list all
// topics instead: if the list is short, after an error, or if ZooKeeper's counts differ from the changes that it finds.
func (l *TopicList) readOwnChanges(ctx context.Context, w *session.Watch) (changes TopicChanges, ok bool) {
	if len(l.names) <= shortList {
		return changes, false
	}
	stat, err := l.tree.zk.ChildStat(ctx, l.tree.session, l.parent, w)
	if err != nil {
		return changes, false
	}
	count := countChildren(stat)
	parentReplaced := count.parentZxid != l.count.parentZxid // the counts of different nodes cannot be compared
	if parentReplaced {
		return changes, false
	}
	if count == l.count {
		return changes, true
	}
	created, deleted := count.changesSince(l.count)
	journaled := l.journal.from(l.cursor)
	if deleted == 0 {
		journaled = slices.DeleteFunc(journaled, l.Has) // without a deletion, the known topics still exist and need not be read
	}
	// Read the topics without a watch. isNewChild checks that a new topic was created between the readings of l.count and count.
	// A topic that was created later is left to the next call.
	for i, r := range l.tree.getAll(ctx, pathsBelow(l.parent, journaled), nil) {
		name := journaled[i]
		switch {
		case r.Err == nil && !l.Has(name) && count.isNewChild(l.count, r.Stat):
			changes.Created = append(changes.Created, name)
		case errors.Is(r.Err, session.ErrNoNode) && l.Has(name):
			changes.Deleted = append(changes.Deleted, name)
		}
	}
	// The numbers of deletions can match by accident, but the next call repairs that. Suppose that another process deletes topic A
	// before count is read, and this process deletes topic B just afterwards. This call then takes B for the one counted deletion, and
	// misses A. The next call counts the deletion of B, finds no known topic that explains it, and lists all topics.
	if len(changes.Created) != created || len(changes.Deleted) != deleted {
		return TopicChanges{}, false
	}
	for _, name := range changes.Created {
		l.names[name] = true
	}
	for _, name := range changes.Deleted {
		delete(l.names, name)
	}
	l.count = count
	return changes, true
}
