package replica

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// A gap may hide markers and records of transactions. So a leader takes no batch of a transaction, and no marker, until it has
// "settled" the gap: it has asked the coordinators what became of the transactions, and has ended them accordingly. Package
// coordinators does that. This file has what it needs of a partition.

// waitsForSettling reports whether the leader must refuse transactions. The gaps that a mirror copies are the source's matter.
func (r *role) waitsForSettling() bool {
	return r.log.Producers.HasUnsettledGap() && !r.log.MirrorState().IsCopy()
}

// checkSettled returns an error after which producers and coordinators try again, if a batch must wait for the settling.
func (r *role) checkSettled(tp protocol.TopicPartition) error {
	if !r.waitsForSettling() {
		return nil
	}
	return fmt.Errorf("%v may have lost records, and first asks the transaction coordinators what they know: %w", tp, kerr.NotEnoughReplicas)
}

// Transactions is what the leader of a partition knows about transactions.
type Transactions struct {
	Partition   *Partition
	TP          protocol.TopicPartition
	LeaderEpoch int32
	// Gap is set if the leader waits for the settling. Producers then has all transactional producers, and otherwise only those
	// with an open transaction.
	Gap       producerstate.Gap
	Producers []producerstate.Producer
	// Copied has the producers whose open transaction a mirror has copied. No coordinator of this cluster knows it.
	Copied map[int64]bool
}

// Transactions returns the partitions that this broker leads, and that have an unsettled gap or an open transaction.
func (r *Replicas) Transactions() (list []Transactions) {
	for p := range r.All() {
		role := p.roleState.Load()
		if !role.leads() || role.log.MirrorState().IsCopy() || role.log.Disk().Hangs() { // a hanging disk may hold the log's lock
			continue
		}
		t := Transactions{Partition: p, TP: p.tp, LeaderEpoch: role.leaderEpoch}
		if role.waitsForSettling() {
			t.Gap, t.Producers = role.log.Producers.Transactional()
		} else if _, isOpen := role.log.Producers.OpenSince(); isOpen {
			t.Producers = role.log.Producers.OpenTransactions()
		} else {
			continue
		}
		for _, producer := range t.Producers {
			if producer.TxnFirstOffset >= 0 && role.isSourceTransaction(producer.TxnFirstOffset) {
				if t.Copied == nil {
					t.Copied = map[int64]bool{}
				}
				t.Copied[producer.ID] = true
			}
		}
		list = append(list, t)
	}
	return list
}

// WaitsForSettling reports whether this broker leads the partition, and refuses transactions because of an unsettled gap.
func (p *Partition) WaitsForSettling() bool {
	r := p.roleState.Load()
	return r.leads() && r.waitsForSettling()
}

// IsStillOpen reports whether a producer's transaction has got no marker since t was made.
func (t *Transactions) IsStillOpen(producer producerstate.Producer) bool {
	r := t.Partition.roleState.Load()
	return r.hasLedSince(t.LeaderEpoch) && r.log.Producers.TransactionStart(producer.ID) == producer.TxnFirstOffset
}

// EndTransaction ends a producer's open transaction with a marker of the leader's own. It fails with
// commitlog.ErrTransactionEnded if that transaction is no longer open. Otherwise it is like AppendMarker.
func (t *Transactions) EndTransaction(producer producerstate.Producer, epoch int16, commit bool, done func(offset int64, err error)) {
	coordinatorEpoch := max(producer.CoordinatorEpoch, 0) // it is negative if the producer has had no marker yet
	marker := record.EndTxnMarker(producer.ID, epoch, coordinatorEpoch, commit, time.Now().UnixMilli())
	req := AppendRequest{Acks: AcksAll, LedSince: t.LeaderEpoch, Writer: ownMarkerWriter, openSince: producer.TxnFirstOffset}
	t.Partition.appendForCoordinator(marker, req, done)
}

// FinishSettling stores in the log that its gap is settled. done is called as in AppendMarker.
func (t *Transactions) FinishSettling(done func(offset int64, err error)) {
	req := AppendRequest{Acks: AcksAll, LedSince: t.LeaderEpoch, Writer: settlementWriter}
	t.Partition.appendForCoordinator(record.Settlement(time.Now().UnixMilli()), req, done)
}
