package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// loader builds the groups of a partition of __consumer_offsets from its records. It keeps only the
// current state: deleted groups and offsets are dropped at once. The coordinator calls Add for each record and EndTransaction for
// each transaction marker, in the order of the log, and then Finish.
type loader struct {
	limits *Limits

	groups map[string]*storedGroup
	topics map[string]string // interned topic names
	// openTransactions are the offsets in open transactions, by producer id.
	openTransactions map[int64]map[groupPartition]storedOffset
	offsets          int // the number of committed offsets
}

// storedGroup is a group as it is in the log.
type storedGroup struct {
	offsets    offsetTable
	copies     copies           // the copied offsets and settings
	membership storedMembership // nil if the log has none
	kind       Type             // of the membership
	// leftovers are the keys of records whose membership was later replaced by one of another kind. For example, Kafka 3.9 may have
	// been the coordinator for a while. It does not know a share group's records, so it can write a classic group with the same id and
	// leave them in the log. The group keeps their keys to delete them later.
	leftovers map[string]struct{}
}

// storedMembership is a membership as it is in the log. Each kind has its own records.
type storedMembership interface {
	// restore returns the membership in the form in which a running group has it.
	restore(groupID string, limits *Limits, now time.Time) membership
}

// replayFunc applies one record to a stored membership, and returns the new membership. The first argument is nil, or a membership
// of the record's kind. For a tombstone, which has a nil value, it is never nil. The result is nil if none of the membership's
// records is left. The result must not alias key or value.
type replayFunc func(before storedMembership, key recordKey, value []byte) (storedMembership, error)

// groupPartition identifies a committed offset in a partition of __consumer_offsets.
type groupPartition struct {
	group string
	protocol.TopicPartition
}

func newLoader(limits *Limits) *loader {
	return &loader{
		limits: limits,
		groups: map[string]*storedGroup{}, topics: map[string]string{}, openTransactions: map[int64]map[groupPartition]storedOffset{},
	}
}

// Add applies one record. The version of its key says what kind of record it is.
func (l *loader) Add(r coordinator.Record) error {
	k, err := parseRecordKey(r.Key)
	switch {
	case err != nil:
		return err
	case k.isOffset():
		return l.addOffset(r, k)
	case k.version == keyCopy:
		return l.addCopy(r, k)
	case k.version == keyCopiedSettings:
		return l.addCopiedSettings(r, k)
	case k.isClassic():
		return l.addMembership(r, k, Classic, replayClassic)
	case k.version >= keyShareMember && k.version <= keySharePartitions: // the range of all keys of share groups
		return l.addMembership(r, k, Share, replayShare)
	case k.isConsumer() && l.limits.Env != nil: // Env has the cluster's topics, which consumer groups and streams groups need
		return l.addMembership(r, k, Consumer, replayConsumer)
	case k.isStreams() && l.limits.Env != nil:
		return l.addMembership(r, k, Streams, replayStreams)
	}
	return fmt.Errorf("key of version %d: %w", k.version, errRecord)
}

func (l *loader) addOffset(r coordinator.Record, key recordKey) error {
	tp := protocol.TopicPartition{Topic: l.topic(key.topic), Partition: key.partition}
	if r.Value == nil {
		l.deleteOffset(key.group, tp)
		return nil
	}
	v, err := parseOffsetValue(r.Value)
	if err != nil {
		return err
	}
	o := storedOffset{v, r.BatchOffset}
	if r.Transactional {
		pending := l.openTransactions[r.ProducerID]
		if pending == nil {
			pending = map[groupPartition]storedOffset{}
			l.openTransactions[r.ProducerID] = pending
		}
		pending[groupPartition{string(key.group), tp}] = o
		return nil
	}
	l.store(l.group(key.group), tp, o)
	return nil
}

// store stores an offset, unless the group has one that was written later in the log. That can happen when a transaction commits.
func (l *loader) store(g *storedGroup, tp protocol.TopicPartition, o storedOffset) {
	isNewPartition := g.offsets.put(tp, o)
	if isNewPartition {
		l.offsets++
	}
}

// deleteOffset deletes an offset. It also deletes the offset from open transactions, because their
// commits came before the tombstone.
func (l *loader) deleteOffset(group []byte, tp protocol.TopicPartition) {
	for id, pending := range l.openTransactions {
		delete(pending, groupPartition{string(group), tp})
		if len(pending) == 0 {
			delete(l.openTransactions, id)
		}
	}
	g := l.groups[string(group)]
	if g == nil {
		return
	}
	if g.offsets.remove(tp) {
		l.offsets--
	}
	l.removeIfEmpty(group, g)
}

// addMembership adds a record of a membership of the given kind. If the group has a membership of another kind, a record with a
// value replaces that membership, but a tombstone leaves it alone.
func (l *loader) addMembership(r coordinator.Record, key recordKey, kind Type, replay replayFunc) error {
	g := l.group(key.group)
	defer l.removeIfEmpty(key.group, g)
	var before storedMembership // the group's membership, if it is of the record's kind
	if kind == g.kind {
		before = g.membership
	}
	if r.Value == nil && before == nil { // without a membership of its kind, a tombstone can only delete a leftover
		delete(g.leftovers, string(r.Key))
		return nil
	}
	next, err := replay(before, key, r.Value)
	if err != nil {
		return err
	}
	if before == nil && g.membership != nil {
		// The record replaces a membership of another kind, whose records become leftovers. That membership is restored only to
		// get their keys.
		g.addLeftovers(g.membership.restore(string(key.group), l.limits, time.Time{}).recordKeys())
	}
	delete(g.leftovers, string(r.Key)) // this record supersedes an old one with its key
	g.kind = kind
	g.membership = next
	return nil
}

func (g *storedGroup) addLeftovers(keys [][]byte) {
	if g.leftovers == nil {
		g.leftovers = map[string]struct{}{}
	}
	for _, key := range keys {
		g.leftovers[string(key)] = struct{}{}
	}
}

// EndTransaction makes the offsets of a producer's transaction valid, or drops them.
func (l *loader) EndTransaction(producerID int64, commit bool) {
	pending := l.openTransactions[producerID]
	delete(l.openTransactions, producerID)
	if !commit {
		return
	}
	for name, o := range pending {
		l.store(l.group([]byte(name.group)), name.TopicPartition, o)
	}
}

// group returns the group with this id, and adds it if it is missing.
func (l *loader) group(id []byte) *storedGroup {
	g := l.groups[string(id)]
	if g == nil {
		g = &storedGroup{}
		l.groups[string(id)] = g
	}
	return g
}

func (l *loader) removeIfEmpty(id []byte, g *storedGroup) {
	if g.membership == nil && g.offsets.len() == 0 && len(g.leftovers) == 0 && g.copies.empty() {
		delete(l.groups, string(id))
	}
}

// topic returns the same string for equal names, to save memory.
func (l *loader) topic(name []byte) string {
	interned, ok := l.topics[string(name)]
	if !ok {
		interned = string(name)
		l.topics[interned] = interned
	}
	return interned
}

// Finish returns the groups, with the transactions that are still open.
func (l *loader) Finish(now time.Time) map[string]*group {
	groups := make(map[string]*group, len(l.groups))
	for id, stored := range l.groups {
		g := newGroup(id, l.limits)
		g.offsets.committed = stored.offsets
		g.copies = stored.copies
		if stored.membership != nil {
			g.membership = stored.membership.restore(id, l.limits, now)
		}
		for _, key := range slices.SortedFunc(maps.Keys(stored.leftovers), compareForDeletion) {
			g.leftovers = append(g.leftovers, []byte(key))
		}
		groups[id] = g
	}
	for producerID, pending := range l.openTransactions {
		for key, o := range pending {
			if groups[key.group] == nil {
				groups[key.group] = newGroup(key.group, l.limits)
			}
			groups[key.group].offsets.storeInTransaction(producerID, key.TopicPartition, o)
		}
	}
	return groups
}
