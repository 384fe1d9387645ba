package verify

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The source's compaction may remove a transaction's marker before it is copied. In the copy, that transaction would stay open,
// or end with the marker of its producer's next transaction. This file looks for such transactions, while the caller goes
// through both logs batch by batch.
//
// Compaction removes a marker only after all batches of its transaction. So a marker is lost like this:
//
//  1. The mirror fetches a transaction's batches up to offset 10. Then a long time passes.
//  2. The source removes these batches, and then their marker at 11.
//  3. The mirror fetches at 11, and gets batches from 12 on.
//
// A response that comes late enough for that is called "doubtful". It "begins" at the requested offset, 11 in the example.

// markerCheck tracks the open transactions of the copy.
type markerCheck struct {
	doubtfulResponseIn func(from, to int64) bool // reports whether a doubtful response began in from..to, both included
	previousEnd        int64                     // the offset after the copy's last batch so far
	openTxns           map[int64]*transaction    // by producer
}

type transaction struct {
	firstOffset           int64
	spansDoubtfulResponse bool
	hasBatchAtSource      bool // the source still has a batch of this transaction, so it cannot have removed the marker
}

// add processes the next batch, as the copy (own) and the source (theirs) have it. Either is nil if compaction has removed it.
func (m *markerCheck) add(own, theirs record.Batch) error {
	if isWholeMarker(theirs) && !isWholeMarker(own) && m.openTxns[theirs.ProducerID()] != nil {
		// The source's replica that is compared here has a marker that the copy lacks. The copy was fetched from another replica,
		// which had already removed the marker.
		return m.openTxns[theirs.ProducerID()].missingMarkerError()
	}
	if own == nil {
		return nil
	}
	if err := m.checkGapBefore(own); err != nil {
		return err
	}
	m.previousEnd = endOf(own)
	switch {
	case isWholeMarker(own):
		delete(m.openTxns, own.ProducerID())
	case isTransactional(own) && !isMarker(own):
		t := m.openTxns[own.ProducerID()]
		if t == nil {
			t = &transaction{firstOffset: own.BaseOffset()}
			m.openTxns[own.ProducerID()] = t
		}
		if isTransactional(theirs) {
			t.hasBatchAtSource = true
		}
	}
	return nil
}

// checkGapBefore returns an error if the marker of an open transaction may have been in a gap before b, the copy's next batch, or
// in b itself. That is possible if the transaction was open when a doubtful response began, and the source has none of its
// batches left. checkGapBefore also records which transactions span such a response.
func (m *markerCheck) checkGapBefore(b record.Batch) error {
	if len(m.openTxns) == 0 {
		return nil
	}
	doubtfulResponseBegan := m.doubtfulResponseIn(m.previousEnd, b.BaseOffset())
	followsGap := b.BaseOffset() > m.previousEnd
	mayHideMarker := followsGap || mayBeEmptiedMarker(b)
	for _, t := range m.openTxns {
		if doubtfulResponseBegan {
			t.spansDoubtfulResponse = true
		}
		if t.spansDoubtfulResponse && !t.hasBatchAtSource && mayHideMarker {
			return t.missingMarkerError()
		}
	}
	return nil
}

// mayBeEmptiedMarker reports whether compaction has removed all records of b, and b may have been a marker. To be safe, every empty
// batch counts, even one without any flags. The one exception is a batch whose flags say "transactional, but not control".
func mayBeEmptiedMarker(b record.Batch) bool {
	isEmpty := b.Magic() >= 2 && b.Count() == 0
	hadTransactionData := isTransactional(b) && !isMarker(b)
	return isEmpty && !hadTransactionData
}

func (t *transaction) missingMarkerError() error {
	return fmt.Errorf("%w: the source may have removed the marker of the transaction at offset %d before it was copied",
		ErrStale, t.firstOffset)
}

func isTransactional(b record.Batch) bool { return b != nil && b.Magic() >= 2 && b.IsTransactional() }

func isMarker(b record.Batch) bool { return b != nil && b.Magic() >= 2 && b.IsControl() }

// isWholeMarker reports whether b is a marker that still has its record. Compaction may leave only the batch's header.
func isWholeMarker(b record.Batch) bool { return isMarker(b) && b.Count() > 0 }
