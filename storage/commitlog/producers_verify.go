package commitlog

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// This file has what a request asks about a producer before it appends. The log can move to another log directory during the request,
// for example while the request waits for the transaction coordinator. So these methods follow the state to the new log.

// lockCurrent locks the log that has the state now, and returns its producers. That is p's own log, unless it was moved.
func (p *Producers) lockCurrent() *Producers {
	for {
		p.mu.Lock()
		next := p.successor
		if next == nil {
			return p
		}
		p.mu.Unlock()
		p = next
	}
}

// TransactionStart returns the first offset of a producer's open transaction, or −1.
func (p *Producers) TransactionStart(producerID int64) int64 {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	if producer, known := p.state.Producer(producerID); known {
		return producer.TxnFirstOffset
	}
	return -1
}

// IsDuplicate reports whether a client's batch repeats one of its producer's last batches.
func (p *Producers) IsDuplicate(b record.Batch) bool {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	original, _ := p.check(b, record.Client) // a batch with an error is not a duplicate
	return original != nil
}

// BeginVerification is called before a transactional batch is appended. If it returns a Verification, the caller must ask the
// coordinator whether the transaction is open, and then call EndVerification. See producerstate.State.BeginVerification.
func (p *Producers) BeginVerification(producerID int64, epoch int16, sequence int32, now time.Time) *producerstate.Verification {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	return p.state.BeginVerification(producerID, epoch, sequence, now.UnixMilli())
}

// BeginAdd is BeginVerification for transactions of version 2 (KIP-890), where the caller asks the coordinator to add the
// partition to the transaction. period is a number that changes whenever the cluster's features change, as in a downgrade. As long
// as that number stays the same, the transaction's later batches need no further request. See producerstate.State.BeginAdd.
func (p *Producers) BeginAdd(
	producerID int64, epoch int16, sequence int32, period producerstate.Period, now time.Time,
) (*producerstate.Verification, error) {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	// state.BeginAdd refuses an epoch below the producer's. That one must not stem from batches that were mirrored from another
	// cluster, where the same id meant another producer. (BeginVerification reads only the open transaction, which this call keeps.)
	p.forgetMirrored(producerID)
	return p.state.BeginAdd(producerID, epoch, sequence, period, now.UnixMilli())
}

// EndVerification stores the coordinator's answer. It returns false if the answer is outdated, because the producer's state
// has changed since the verification began.
func (p *Producers) EndVerification(producerID int64, v *producerstate.Verification, open bool) (current bool) {
	p = p.lockCurrent()
	defer p.mu.Unlock()
	return p.state.EndVerification(producerID, v, open)
}
