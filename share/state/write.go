package state

import "github.com/gracchus-mq/gracchus/coordinator"

// A snapshot record either stores the present state again, so that older records can be deleted, or replaces it by a new state.

// write has the records that a state machine appends at once: a tombstone, a snapshot, an update, or a snapshot and
// then an update. It implements coordinator.Write, and does not change once it is queued.
type write struct {
	key     Key
	timeMS  int64
	request *Request // the request that waits for the write; nil if the coordinator writes on its own initiative

	part        part // firstPart, middlePart or lastPart; noPart for an ordinary write
	tombstone   bool
	snapshot    []byte  // the value of the snapshot record, or nil
	replacement *stored // the new state, if the snapshot replaces the present one

	hasUpdate     bool
	update        Update
	snapshotEpoch int32 // the epoch of the snapshot that the update follows
}

// recordBytes is an upper bound for the size of a record without its group id and its batches.
const recordBytes = 96

// Size returns an upper bound for the bytes of the write's records.
func (w *write) Size() int {
	const (
		mostRecords   = 2                                 // a snapshot and an update
		maxBatchBytes = batchRecordBytes + maxDetailBytes // a batch with its optional fields
	)
	return mostRecords*(recordBytes+len(w.key.Group)) + len(w.snapshot) + len(w.update.Batches)*maxBatchBytes
}

func (w *write) Kind() coordinator.Kind { return coordinator.Kind{} }

// AppendTo adds the records to b. Add and AddTombstone take the record from b.Key and b.Value, which are reused buffers.
func (w *write) AppendTo(b *coordinator.BatchBuilder) {
	if w.tombstone {
		b.Key = appendKey(b.Key[:0], snapshotRecord, w.key)
		b.AddTombstone(w.timeMS)
	}
	if w.snapshot != nil {
		b.Key = appendKey(b.Key[:0], snapshotRecord, w.key)
		b.Value = append(b.Value[:0], w.snapshot...)
		b.Add(w.timeMS)
	}
	if w.hasUpdate {
		b.Key = appendKey(b.Key[:0], updateRecord, w.key)
		b.Value = appendUpdate(b.Value[:0], w.snapshotEpoch, w.update, w.part)
		b.Add(w.timeMS)
	}
}
