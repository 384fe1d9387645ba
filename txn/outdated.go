package txn

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A gap in the transaction log may hide later states of an id. Its state is then "outdated": the partitions may know later epochs and
// later transactions. So that producer id is given up. It can begin and commit no transaction, and its producer gets a new id.
// The partitions abort the transactions that the log has lost (see inquiry.go).

// AddGap makes the ids outdated that were loaded before a gap. l.unwritten collects the states to write again.
func (l *loader) AddGap(b record.Batch) {
	for id, v := range l.ids {
		if !v.is(outdated) {
			l.ids[id] = v.giveUp()
			l.unwritten[id] = record.OffsetGap{From: b.BaseOffset(), To: b.NextOffset()}
		}
	}
}

// giveUp returns the state of an id that has become outdated. Its open transaction is aborted, because a commit marker could hit
// a later one. The exception is a prepared transaction of version 2, whose markers name it by their epoch. The abort keeps the
// epoch, so that the producer is not fenced.
func (v logValue) giveUp() logValue {
	if v.state == Ongoing || v.state.prepared() && !v.version2 {
		v.state = PrepareAbort
		v.setVersion2(false)
	}
	v.flags = outdated
	return v
}

// reportOutdated stores a report for the operator (a Loss) about each id that a load has made outdated. A lost decision may have
// reached only some partitions, and nobody can tell afterwards.
func (c *Coordinator) reportOutdated(ctx context.Context, number int32, loaded coordinator.Loader[*transaction]) error {
	l := loaded.(*loader)
	var losses []replicastatus.Loss
	for id, gap := range l.unwritten {
		losses = append(losses, replicastatus.Loss{
			Kind: replicastatus.LostTransactionPart, TransactionalID: id, ProducerID: l.ids[id].producerID,
			Topic: protocol.TransactionStateTopic, Partition: number, From: gap.From, To: gap.To, Committed: gap.From,
			Detail: "The coordinator may have lost the outcome of the last transactions.",
		})
	}
	if len(losses) == 0 || c.recordLosses == nil {
		return nil
	}
	return c.recordLosses(ctx, losses)
}

// isOutdatedFor reports whether a request comes from the present producer of an outdated id.
func (t *transaction) isOutdatedFor(producerID int64, epoch int16) bool {
	return t.is(outdated) && producerID == t.producerID && epoch >= t.epoch
}

// handleOutdated handles a request of such a producer, other than InitProducerId.
func (t *transaction) handleOutdated(now time.Time, r *request, fx *effects) {
	switch {
	case r.op == opAdd:
		respond(fx, r, abortableError(r.version2))
	case r.commit: // this and the remaining cases are EndTxn
		// The request may repeat one whose decision is lost, and whose markers are written. The producer must not conclude
		// that its records are aborted, so the error is not an abortable one.
		respond(fx, r, kerr.InvalidProducerEpoch)
	case !r.version2: // the producer asks for a new id when its next transaction is refused, at the latest
		respond(fx, r, nil)
	case t.busy():
		t.waitForTransition(now, r, fx)
	case r.fetchedProducerID == NoProducerID:
		fx.Do(action{needsProducerID: r})
	default:
		// Answer the abort of version 2 with a new producer id.
		to := logValue{producerID: r.fetchedProducerID, timeoutMS: t.timeoutMS, state: CompleteAbort, startMS: now.UnixMilli()}
		to.setVersion2(true)
		pending := t.transitionTo(now, to, r, fx)
		pending.previousProducerID = t.producerID
		pending.previousEpoch = r.epoch
	}
}
