package reader

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A segment in tiered storage has a transaction index, which lists its aborted transactions. That index has no checksum. So
// a download of the segment notes the aborted transactions that it sees in the batches (txnTracker), and checkContains checks
// that the index has them. This is a spot check: transactions that a download misses or forgets are not checked.

const (
	// maxTracked limits the producers of a txnTracker. It also limits the seen transactions that wait for checkContains.
	maxTracked = 128
	// maxMarkerBytes is how much of a batch a download passes to add. It is more than any transaction marker has.
	maxMarkerBytes = 256
)

// seenTxn is what a download has seen of a transaction.
type seenTxn struct {
	producer             int64
	previousMarkerOffset int64 // the offset of the producer's marker before the transaction, or −1
	firstBatchOffset     int64 // the offset of the first batch that was seen, or −1
	markerOffset         int64 // the offset of its marker, once it has ended
}

// txnTracker finds the aborted transactions in consecutive batches. The zero value is ready.
type txnTracker struct {
	producers map[int64]seenTxn // by producer id: the open transaction, which may yet be aborted
	aborts    []seenTxn         // the result; it is taken out after each step of a download
}

// add takes the next transactional batch. For a batch that is not a marker, b may be only the header.
func (t *txnTracker) add(b record.Batch) {
	id := b.ProducerID()
	txn, known := t.producers[id]
	if !known {
		if t.producers == nil || len(t.producers) == maxTracked {
			t.producers = map[int64]seenTxn{} // if the map was full, its open transactions are not checked
		}
		txn = seenTxn{producer: id, previousMarkerOffset: -1, firstBatchOffset: -1}
	}
	if b.IsControl() {
		txn.markerOffset = b.BaseOffset()
		if txn.firstBatchOffset >= 0 && isAbort(b) {
			t.aborts = append(t.aborts, txn)
		}
		// Begin the producer's next transaction.
		t.producers[id] = seenTxn{producer: id, previousMarkerOffset: txn.markerOffset, firstBatchOffset: -1}
		return
	}
	if txn.firstBatchOffset < 0 && b.Count() > 0 { // an empty batch, which compaction can leave, does not count
		txn.firstBatchOffset = b.BaseOffset()
	}
	t.producers[id] = txn
}

func isAbort(b record.Batch) bool {
	if len(b) != b.Size() { // only the beginning of the batch is here, so it is too large for a marker
		return false
	}
	m, ok, err := record.ParseMarker(b)
	return ok && err == nil && m.Type == record.ControlAbort
}

// checkContains returns an error unless the list has the transactions that downloads have seen. The list comes from the transaction
// index, and is valid up to the offset a.segmentLast.
func (a *abortedList) checkContains(seen []seenTxn) error {
	for _, s := range seen {
		if s.markerOffset > a.segmentLast {
			continue
		}
		rest := a.endingFrom(s.markerOffset) // the entries whose marker is at this offset or later
		if len(rest) == 0 || !s.matches(rest[0]) {
			return fmt.Errorf("the transaction index does not match the ABORT marker at offset %d", s.markerOffset)
		}
	}
	return nil
}

// matches reports whether an entry of the transaction index describes s. The transaction may have begun before the first
// batch that was seen, but not before the producer's previous marker.
func (s seenTxn) matches(t commitlog.AbortedTxn) bool {
	if t.LastOffset != s.markerOffset || t.ProducerID != s.producer {
		return false
	}
	return s.previousMarkerOffset < t.FirstOffset && t.FirstOffset <= s.firstBatchOffset
}
