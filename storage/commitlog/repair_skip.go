package commitlog

import (
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// This file gives up offsets that no replica has. Empty batches take their place, which all clients skip. Markers among the lost
// batches are built again. Otherwise a transaction would stay open, or share the outcome of its producer's next one.

// skip passes over the damaged offsets from rb.next on, up to the first one that a replica has, or up to end. It gives them up if it may.
func (rb *rebuilder) skip(d damage, end int64) error {
	from := rb.next
	to, err := rb.findEndOfLoss(from, end)
	if err != nil {
		return err
	}
	rb.repair.lacking = append(rb.repair.lacking, offsetRange{from, to})
	if mayGiveUp := rb.repair.options.MayGiveUp; mayGiveUp == nil || !mayGiveUp(from, to) {
		d.isLacking = true
		_ = rb.noteDamage(&d) // the repair fails later, in checkLacking
		rb.repair.refused = append(rb.repair.refused, offsetRange{from, to})
		rb.next = to
		return nil
	}
	if rb.to == nil { // this repair only tests what can be replaced, and writes nothing
		rb.next = to
		return nil
	}
	markers, err := rb.lostMarkers(from, to)
	if err != nil {
		return err
	}
	rb.skipped = append(rb.skipped, offsetRange{from, to})
	stops := append(slices.Collect(maps.Keys(markers)), to)
	for _, e := range rb.epochs.all() {
		if from < e.offset && e.offset < to {
			stops = append(stops, e.offset)
		}
	}
	slices.Sort(stops)
	for _, stop := range slices.Compact(stops) {
		if rb.next < stop {
			if err := rb.addFiller(rb.next, stop); err != nil {
				return err
			}
		}
		if marker, isMarker := markers[stop]; isMarker {
			if err := rb.addBuilt(marker, stop); err != nil {
				return err
			}
		}
	}
	return nil
}

// findEndOfLoss returns the first offset after from that a replica has, or end. It searches with growing steps, and then by bisection.
func (rb *rebuilder) findEndOfLoss(from, end int64) (int64, error) {
	lost, found := from, end
	for step := int64(1); lost+1 < found; step *= 2 {
		offset := lost + min(step, (found-lost)/2)
		step = min(step, end-from) // against an overflow
		_, err := rb.findOffer(offset, end, rb.mayHaveHoles(rb.segment))
		switch {
		case errors.Is(err, ErrUnrepairable):
			lost = offset
		case err != nil:
			return 0, err
		default:
			found = offset
		}
	}
	return found, nil
}

// lostMarkers returns the markers that the offsets [from, to) must have had, by offset. The transaction index has those that abort.
// Any other transaction that has ended there has committed. But if a recovery has built the index without the damaged batches, the
// outcome is unknown, and the transaction is aborted.
func (rb *rebuilder) lostMarkers(from, to int64) (map[int64]record.Batch, error) {
	open := map[int64]producerstate.Producer{}
	for _, p := range rb.repair.producers.WithOpenTransaction() {
		open[p.ID] = p
	}
	markers := map[int64]record.Batch{}
	nextAborted := map[int64]int64{} // by producer, where its next aborted transaction begins
	err := rb.segment.indexes().txns.each(func(_ int, t AbortedTxn) bool {
		if p, _ := rb.repair.producers.Producer(t.ProducerID); from <= t.LastOffset && t.LastOffset < to {
			markers[t.LastOffset] = record.EndTxnMarker(t.ProducerID, max(p.Epoch, 0), max(p.CoordinatorEpoch, 0), false, rb.timestamp())
		}
		if p, isOpen := open[t.ProducerID]; isOpen && t.LastOffset >= from && t.FirstOffset <= p.TxnFirstOffset {
			delete(open, t.ProducerID)
		}
		if _, isKnown := nextAborted[t.ProducerID]; !isKnown && t.LastOffset >= to {
			nextAborted[t.ProducerID] = t.FirstOffset
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	if err := rb.dropEndingLater(open, nextAborted, to); err != nil {
		return nil, err
	}
	commits := rb.findLeftOut(from, to) == nil
	offset := from
	for _, id := range slices.Sorted(maps.Keys(open)) {
		for markers[offset] != nil {
			offset++
		}
		if p := open[id]; offset < to {
			markers[offset] = record.EndTxnMarker(id, p.Epoch, max(p.CoordinatorEpoch, 0), commits, rb.timestamp())
		}
	}
	return markers, nil
}

// dropEndingLater removes the transactions that need no marker before an offset: a later marker commits them, or they are still open at
// the end of the segment. If nothing shows which are open there, it removes all. nextAborted says for each producer where its next
// aborted transaction begins. A marker after that offset belongs to a later transaction, even if it is the producer's first intact
// marker.
func (rb *rebuilder) dropEndingLater(open map[int64]producerstate.Producer, nextAborted map[int64]int64, from int64) error {
	if len(open) == 0 {
		return nil
	}
	atEnd, err := rb.repair.log.Producers.snapshots.read(rb.limit)
	if err != nil {
		clear(open)
		return nil //nolint:nilerr // an open transaction is safer than a guessed commit
	}
	for _, p := range atEnd {
		if p.TxnFirstOffset >= 0 && p.TxnFirstOffset < from {
			delete(open, p.ID)
		}
	}
	batches, err := rb.verifyAt(from)
	if err != nil {
		return err
	}
	defer batches.release()
	undecided := maps.Clone(open)
	for len(undecided) > 0 {
		p, err := batches.nextFrom(from)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if p.batch == nil || p.magic < 2 || !p.batch.IsControl() {
			continue
		}
		id := p.batch.ProducerID()
		_, isUndecided := undecided[id]
		if marker, isMarker, _ := record.ParseMarker(p.batch); isMarker && isUndecided {
			delete(undecided, id)
			next, hasNext := nextAborted[id]
			if marker.Type == record.ControlCommit && (!hasNext || p.base < next) {
				delete(open, id)
			}
		}
	}
	return nil
}
