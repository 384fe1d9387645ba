package state

import "github.com/gracchus-mq/gracchus/coordinator"

// write is the records of one step: a tombstone, a snapshot, an update, or a snapshot and then an
// update. It does not change once it is queued.
type write struct {
	key     Key
	timeMS  int64
	request *Request // that waits for it; nil for maintenance

	part        part // of a snapshot in parts; the state does not change then
	tombstone   bool
	snapshot    []byte  // the value; nil if there is none
	replacement *stored // what the snapshot has, unless that is the present state

	hasUpdate     bool
	update        Update
	snapshotEpoch int32 // of the snapshot that the update follows
}

// recordBytes is at least the size of a record without its group id and its batches.
const recordBytes = 96

func (w *write) Size() int {
	return 2*(recordBytes+len(w.key.Group)) + len(w.snapshot) + len(w.update.Batches)*(batchRecordBytes+maxDetailBytes)
}

func (w *write) Kind() coordinator.Kind { return coordinator.Kind{} }

func (w *write) AppendTo(b *coordinator.BatchBuilder) {
	if w.tombstone {
		b.Key = appendKey(b.Key[:0], snapshotRecord, w.key)
		b.AddTombstone(w.timeMS)
	}
	if w.snapshot != nil {
		b.Key, b.Value = appendKey(b.Key[:0], snapshotRecord, w.key), append(b.Value[:0], w.snapshot...)
		b.Add(w.timeMS)
	}
	if w.hasUpdate {
		b.Key, b.Value = appendKey(b.Key[:0], updateRecord, w.key), appendUpdate(b.Value[:0], w.snapshotEpoch, w.update, w.part)
		b.Add(w.timeMS)
	}
}
