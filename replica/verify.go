package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// Verification is a pending question to a transaction coordinator: is this transaction open in
// the partition (KIP-890)? It has to be settled before the transaction's first batch is appended. Otherwise a batch that arrives
// after its transaction's marker would begin a transaction that nothing ever ends. The zero value stands for no question.
type Verification struct {
	log        *commitlog.Log
	producerID int64
	pending    *producerstate.Verification
}

// BeginVerification reports whether the coordinator must be asked before a batch of a
// producer's transaction is appended. If so, call End with the result, and then Append.
// sequence is the batch's first sequence number, or record.NoSequence. If this broker does not lead the partition, the
// error is the same as from Append.
func (p *Partition) BeginVerification(producerID int64, epoch int16, sequence int32) (v Verification, needed bool, err error) {
	r := p.roleState.Load()
	if err := r.checkLeader(p.tp, NoEpoch); err != nil {
		return Verification{}, false, err
	}
	if err := r.checkSettled(p.tp); err != nil {
		return Verification{}, false, err
	}
	pending := r.log.Producers.BeginVerification(producerID, epoch, sequence, time.Now())
	return Verification{log: r.log, producerID: producerID, pending: pending}, pending != nil, nil
}

// BeginAdd is BeginVerification for a version 2 transaction (KIP-890). In that version, the partition's leader asks the coordinator
// to add the partition to the transaction, and each transaction has a new producer epoch. An outdated epoch is an error, too:
// kerr.InvalidProducerEpoch.
//
// The coordinator need not be asked again for a later batch with the same epoch. That shortcut is safe only if all coordinators have
// supported version 2 in between, so it also requires the same period. The caller derives period from the cluster's finalized
// features: it changes whenever they do, and is producerstate.NoPeriod while version 2 is off.
func (p *Partition) BeginAdd(
	producerID int64, epoch int16, sequence int32, period producerstate.Period,
) (v Verification, needed bool, err error) {
	r := p.roleState.Load()
	if err := r.checkLeader(p.tp, NoEpoch); err != nil {
		return Verification{}, false, err
	}
	if err := r.checkSettled(p.tp); err != nil {
		return Verification{}, false, err
	}
	pending, err := r.log.Producers.BeginAdd(producerID, epoch, sequence, period, time.Now())
	return Verification{log: r.log, producerID: producerID, pending: pending}, pending != nil, err
}

// End stores the coordinator's response: whether the transaction is open. It returns false if the response is outdated, for
// example because a marker has arrived meanwhile.
func (v Verification) End(open bool) (current bool) {
	return v.log.Producers.EndVerification(v.producerID, v.pending, open)
}
