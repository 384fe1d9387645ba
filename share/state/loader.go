package state

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// loader builds the state machines of one partition of __share_group_state, one for each share-partition.
//
// The first part of a large snapshot is a snapshot record without batches. The later parts are update records, which repeat the state's
// batches. For example:
//
//	offset:  0         1       2           3       4            5
//	record:  snapshot  update  first part  update  middle part  last part
//
// If the log still begins at 0, the snapshot and the updates give the whole state, and the loader ignores the batches in the parts.
// If the log's start has been deleted up to 2, the loader must take the batches from the parts (loadsBatchesFromParts).
type loader struct {
	limits   *limits
	machines map[Key]*machine
}

func newLoader(l *limits) *loader {
	return &loader{limits: l, machines: map[Key]*machine{}}
}

// Add implements coordinator.Loader. It applies one record to the state of its share-partition. r.BatchOffset is an offset in the
// coordinator's log, not in the share-partition.
func (l *loader) Add(r coordinator.Record) error {
	recordType, key, err := parseKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil { // a tombstone
		delete(l.machines, key)
		return nil
	}
	h, batches, err := parseValue(recordType, r.Value)
	if err != nil {
		return err
	}
	u := Update{LeaderEpoch: h.leaderEpoch, StartOffset: h.startOffset, Batches: batches}
	if recordType == snapshotRecord {
		l.addSnapshotRecord(key, h, u, r.BatchOffset)
	} else {
		l.addUpdateRecord(key, h.part, u)
	}
	return nil
}

// addSnapshotRecord applies a whole snapshot or a first part.
func (l *loader) addSnapshotRecord(key Key, h header, u Update, logOffset int64) {
	if known := l.machines[key]; known != nil && h.part == firstPart {
		known.beginPartsOfKnownState(h, u, logOffset)
		return
	}
	m := newMachine(key, l.limits)
	m.loadAsNewState(h, u, logOffset)
	l.machines[key] = m
}

// loadAsNewState fills a new state machine from a whole snapshot, or from a first part whose earlier records have been deleted.
func (m *machine) loadAsNewState(h header, u Update, logOffset int64) {
	if h.part == firstPart { // the snapshot is unfinished until its last part
		m.unfinishedSnapshot = &snapshotProgress{firstPartOffset: logOffset, loadsBatchesFromParts: true}
	}
	h.part = noPart // this field describes the record, not the state
	m.header = h
	m.exists = true
	m.snapshotOffset = logOffset // the state needs no record before this offset
	m.applyAndPack(u)
}

// beginPartsOfKnownState applies a first part that follows earlier records of its state. The log may end before the last part, so the
// state keeps what those records have given. It takes from h only the fields that are new with each snapshot.
func (m *machine) beginPartsOfKnownState(h header, u Update, logOffset int64) {
	// Normally the state has all its batches by now. The exception is a state that began with the first part of another snapshot,
	// whose last part never came.
	previous := m.unfinishedSnapshot
	stillLacksBatches := previous != nil && previous.loadsBatchesFromParts
	m.unfinishedSnapshot = &snapshotProgress{firstPartOffset: logOffset, loadsBatchesFromParts: stillLacksBatches}
	m.snapshotEpoch = h.snapshotEpoch
	m.writtenMS = h.writtenMS
	m.resetSnapshotSchedule()
	m.applyAndPack(u)
}

// addUpdateRecord applies an ordinary update or a later part.
func (l *loader) addUpdateRecord(key Key, p part, u Update) {
	m := l.machines[key]
	switch {
	case m == nil:
		// Skip the update. Its snapshot has been deleted from the log, so a newer snapshot follows.
	case p != noPart && m.unfinishedSnapshot != nil:
		m.loadLaterPart(p, u)
	default: // an ordinary update, or a part whose first part was not seen
		m.applyLoggedUpdate(u)
	}
}

// loadLaterPart applies a middle part or the last part.
func (m *machine) loadLaterPart(p part, u Update) {
	if !m.unfinishedSnapshot.loadsBatchesFromParts {
		u.Batches = nil // the state has them already
	}
	if p == lastPart { // the state no longer needs the records before the first part
		m.snapshotOffset = m.unfinishedSnapshot.firstPartOffset
		m.unfinishedSnapshot = nil
	}
	m.applyAndPack(u)
}

// Finish implements coordinator.Loader.
func (l *loader) Finish(time.Time) map[string]*machine {
	machines := make(map[string]*machine, len(l.machines))
	for key, m := range l.machines {
		machines[key.String()] = m
	}
	return machines
}
