package txn

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// loader reads a partition of __transaction_state. Add gets each record in turn, and keeps the last state of each
// transactional id. Finish returns the result.
type loader struct {
	limits *Limits
	ids    map[string]logValue

	// unwritten has the ids whose state must be written again, with the gap that has made them outdated.
	unwritten map[string]record.OffsetGap
}

func newLoader(limits *Limits) *loader {
	return &loader{limits: limits, ids: map[string]logValue{}, unwritten: map[string]record.OffsetGap{}}
}

func (l *loader) Add(r coordinator.Record) error {
	id, err := parseKey(r.Key)
	if err != nil {
		return err
	}
	delete(l.unwritten, string(id))
	if r.Value == nil {
		delete(l.ids, string(id))
		return nil
	}
	v, err := parseValue(r.Value)
	if err != nil {
		return err
	}
	if before := l.ids[string(id)]; before.version2 && !v.version2 && v.completes(&before) {
		// Kafka 3.9 has completed a version 2 transaction (KIP-890), and has dropped its tagged fields. Restore the version,
		// because the producer may still repeat its EndTxn of version 2.
		v.setVersion2(true)
	}
	l.ids[string(id)] = v
	return nil
}

// completes reports whether v is the record that completes a prepared transaction in the same epoch.
func (v *logValue) completes(prepared *logValue) bool {
	isComplete := v.state == CompleteCommit || v.state == CompleteAbort
	sameProducer := v.producerID == prepared.producerID && v.epoch == prepared.epoch
	return prepared.state.prepared() && isComplete && sameProducer
}

func (l *loader) Finish(time.Time) map[string]*transaction {
	ids := make(map[string]*transaction, len(l.ids))
	for id, v := range l.ids {
		t := loadedTransaction(id, l.limits, v)
		_, t.unwritten = l.unwritten[id]
		ids[id] = t
	}
	return ids
}

// loadedTransaction returns a transactional id that was read from the log.
func loadedTransaction(id string, limits *Limits, v logValue) *transaction {
	t := newTransaction(id, limits)
	t.logValue = v
	t.inLog = true
	// Restore the producer id and epoch that a repeated EndTxn would have.
	// In version 2, EndTxn raises the epoch by one. So if the transaction is ending or has ended, its EndTxn had the epoch
	// v.epoch-1. If v.epoch is 0, the epochs were used up and the producer id was replaced: the EndTxn came with the old id and
	// maxProducerEpoch.
	if v.version2 && v.state != Empty && v.state != Ongoing {
		t.previousEpoch = v.epoch - 1
		if v.epoch == 0 {
			t.previousProducerID = v.loggedPreviousID
			t.previousEpoch = maxProducerEpoch
		}
	}
	return t
}
