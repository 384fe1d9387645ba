package commitlog

import (
	"errors"
	"iter"
)

// This file takes batches from other replicas for a repair. Their disks may be damaged too, and not all brokers check what they send.

// Replicas asks the other replicas for their committed batches from an offset on, one after the other and always in the same order.
// It yields an error for a replica that has not answered. That error wraps ErrReplicaAbsent if its broker is down.
type Replicas func(offset int64) iter.Seq2[Offer, error]

// Offer is the answer of a replica.
type Offer struct {
	Broker  int32
	InSync  bool
	Batches []byte // empty if the replica lacks the offset, or is damaged there; the last batch may be incomplete
}

var (
	// ErrUnrepairable means that all replicas have answered, and none has the records.
	ErrUnrepairable = errors.New("no replica has the records intact")
	// ErrReplicaAbsent means that the broker of a replica is down.
	ErrReplicaAbsent = errors.New("its broker is down")
	// ErrNotCommitted means that a replica has the offset, but does not know yet that it is committed.
	ErrNotCommitted = errors.New("it has not returned the records yet")
)

// fetchFromReplica fetches some batches from rb.next on, and below the offset end. The error may be ErrUnrepairable.
//
// The same offset with the same leader epoch is the same record, so the batches must have the epochs of this log's list of leader
// epochs. If the list itself is in question, or may lack epochs that compaction has emptied, the word of a replica in sync is enough
// (trustsInSync).
func (rb *rebuilder) fetchFromReplica(end int64, trustsInSync bool) error {
	offer, err := rb.findOffer(rb.next, end, trustsInSync)
	if err != nil {
		return err
	}
	rb.repair.donors[offer.Broker] = true
	if len(offer.Batches) == 0 { // compaction has left nothing below end
		rb.next = end
	}
	for rest := offer.Batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if err != nil {
			return err
		}
		if err := rb.add(h, b); err != nil {
			return err
		}
		rest = next
	}
	return nil
}

// findOffer returns the first offer that can be used, with only its usable batches. An offer may begin with a hole. Unless compaction
// explains the hole, such an offer is the last resort.
func (rb *rebuilder) findOffer(offset, end int64, trustsInSync bool) (Offer, error) {
	var withHole *Offer
	var unanswered error
	for offer, err := range rb.repair.options.Replicas(offset) {
		if err != nil {
			if unanswered == nil || errors.Is(unanswered, ErrReplicaAbsent) { // a broker that runs may answer soon
				unanswered = err
			}
			continue
		}
		first, usable, ok := rb.usable(offer, offset, end, trustsInSync)
		offer.Batches = usable
		switch {
		case ok && (first.base <= offset || first.magic < 2 || rb.mayHaveHoles(rb.segment)):
			return offer, nil
		case ok && withHole == nil:
			withHole = &offer
		}
	}
	switch {
	case unanswered != nil:
		return Offer{}, unanswered
	case withHole != nil:
		return *withHole, nil
	}
	return Offer{}, ErrUnrepairable
}

// usable returns the beginning of an offer that can follow what the new segment has. ok is false if its first batch cannot. If
// that batch is intact and begins at or after end, ok is true without any batch.
func (rb *rebuilder) usable(offer Offer, offset, end int64, trustsInSync bool) (first header, batches []byte, ok bool) {
	previous := rb.written
	size := 0
	for rest := offer.Batches; len(rest) > 0; {
		h, b, next, err := splitBatch(rest)
		if err != nil || checkCRC(b) != nil || h.last < offset || h.base <= previous.last {
			break
		}
		if size == 0 {
			first = h
			ok = h.base >= end
		} else if h.base > previous.nextOffset() && h.magic >= 2 && !rb.mayHaveHoles(rb.segment) {
			break // the next request decides about the hole
		}
		listed, agrees := rb.listedEpoch(h)
		if agrees && h.base < end && h.last >= rb.limit {
			rb.repair.diverges = true
		}
		confirmsOwn := rb.contradicted.size > 0 && h.epoch == rb.contradicted.epoch // ours and the offered batch outweigh the list
		// A list that was collected from the batches lacks the start of an epoch that lies in the damage.
		mayBeUnlisted := listed < h.epoch && h.epoch <= rb.epochAfter
		// Above the high watermark, this log may diverge. So an epoch that the list lacks is not trusted there: a truncation removes
		// that part anyway, and other batches might not fit the segment.
		isTrusted := (trustsInSync || mayBeUnlisted) && offer.InSync && h.last < rb.offsets.highWatermark.Load()
		hasRightEpoch := agrees || confirmsOwn || isTrusted && h.epoch >= previous.epoch
		if h.base >= end || h.last >= rb.limit || !fits(rb.segment.base, h.last) || !hasRightEpoch {
			break
		}
		ok = true
		size += len(b)
		previous = h
		rest = next
	}
	return first, offer.Batches[:size], ok
}
