package cleaner

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// transactions tracks the transactions of a log from batch to batch and decides what can be
// removed. Records of an aborted transaction can be removed at once. A marker can be removed
// only when no batch of its transaction is left before it, because consumers that have read
// such a batch wait for the marker.
//
// The caller first passes in the aborted transactions from the log's transaction index (addAborted), and then the batches in the
// order of their offsets (addData, addMarker). A transaction has "begun" once those batches have reached its first offset.
type transactions struct {
	abortedAhead     []commitlog.AbortedTxn // aborted transactions that have not begun yet, ascending by first offset
	aborted          map[int64]*abortedTxn  // aborted transactions that have begun, by producer id
	hasUnabortedData map[int64]bool         // by producer id: its present transaction is not aborted, and has had a batch
	// onAbortKept, if set, is called for every aborted transaction that stays in the transaction
	// index, in the order of the markers.
	onAbortKept func(commitlog.AbortedTxn) error
}

type abortedTxn struct {
	commitlog.AbortedTxn
	hasData bool // a data batch of it is still in the log, so its marker must stay
}

func newTransactions() *transactions {
	return &transactions{aborted: map[int64]*abortedTxn{}, hasUnabortedData: map[int64]bool{}}
}

// addAborted adds aborted transactions from the log's index. It does no harm to add a transaction twice,
// as long as its marker has not been reached.
func (t *transactions) addAborted(txns []commitlog.AbortedTxn) {
	for _, txn := range txns {
		i, _ := slices.BinarySearchFunc(t.abortedAhead, txn, func(a, b commitlog.AbortedTxn) int {
			if a.FirstOffset < b.FirstOffset {
				return -1
			}
			return 1 // after equal ones
		})
		t.abortedAhead = slices.Insert(t.abortedAhead, i, txn)
	}
}

// begin marks the aborted transactions up to offset as begun.
func (t *transactions) begin(offset int64) {
	n := 0
	for ; n < len(t.abortedAhead) && t.abortedAhead[n].FirstOffset <= offset; n++ {
		id := t.abortedAhead[n].ProducerID
		if t.aborted[id] == nil { // if it was added twice, keep the first entry, whose field hasData may be set
			t.aborted[id] = &abortedTxn{AbortedTxn: t.abortedAhead[n]}
		}
	}
	t.abortedAhead = slices.Delete(t.abortedAhead, 0, n)
}

// addData tracks a data batch and reports whether its transaction was aborted.
func (t *transactions) addData(b record.Batch) (isAborted bool) {
	t.begin(b.LastOffset())
	if !b.IsTransactional() {
		return false
	}
	if txn := t.aborted[b.ProducerID()]; txn != nil {
		txn.hasData = true
		return true
	}
	t.hasUnabortedData[b.ProducerID()] = true
	return false
}

// addMarker tracks a control batch and reports whether it is no longer needed: no batch of its
// transaction is left before it.
func (t *transactions) addMarker(b record.Batch) (isRemovable bool, err error) {
	t.begin(b.LastOffset())
	if b.Count() == 0 {
		return true, nil // emptied by an earlier compaction
	}
	m, ok, err := record.ParseMarker(b)
	if err != nil {
		return false, err
	}
	if !ok { // the control batch is neither a commit nor an abort; it stays
		return false, nil
	}
	id := b.ProducerID()
	if m.Type == record.ControlCommit {
		isRemovable = !t.hasUnabortedData[id]
		delete(t.hasUnabortedData, id)
		return isRemovable, nil
	}
	txn := t.aborted[id]
	delete(t.aborted, id)
	if txn == nil || !txn.hasData { // the index no longer has the transaction, or none of its batches is left
		return true, nil
	}
	if t.onAbortKept != nil {
		err = t.onAbortKept(txn.AbortedTxn)
	}
	return false, err
}
