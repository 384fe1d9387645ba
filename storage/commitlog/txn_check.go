package commitlog

import (
	"errors"
	"io"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A wrong entry in a transaction index gives consumers aborted records, or hides committed ones. Two checks prevent that. The index
// has a checksum in memory, which each read compares. And an index from before the broker's start is compared once with the markers.

// txnCheck follows the transactions in consecutive batches, and compares each marker with the transaction indexes.
type txnCheck struct {
	open       map[int64]int64 // by producer id, the first offset that was seen of its open transaction
	lastCommit map[int64]int64 // by producer id, the offset of its last marker that commits records
	segment    *segment
	entries    map[int64]AbortedTxn // those of the segment, by the offset of the marker
}

// forget drops the open transactions, because their markers may be among damaged batches.
func (c *txnCheck) forget() { clear(c.open) }

// hasOpenBelow reports whether a transaction with records below an offset has had no marker yet.
func (c *txnCheck) hasOpenBelow(offset int64) bool { return c.firstOpen() < offset }

func (c *txnCheck) firstOpen() int64 {
	first := int64(math.MaxInt64)
	for _, offset := range c.open {
		first = min(first, offset)
	}
	return first
}

// add takes an intact batch of the segment s.
func (c *txnCheck) add(s *segment, p piece) (*damage, error) {
	if !p.isTransactional() || p.batch.Count() == 0 { // compaction may drop the marker of an empty batch
		return nil, nil
	}
	id := p.batch.ProducerID()
	first, isOpen := c.open[id]
	if c.open == nil {
		c.open = map[int64]int64{}
		c.lastCommit = map[int64]int64{}
	}
	if !p.batch.IsControl() {
		if !isOpen {
			c.open[id] = p.base
		}
		return nil, nil
	}
	marker, isMarker, _ := record.ParseMarker(p.batch) // a malformed marker ends no transaction
	if !isMarker {
		return nil, nil
	}
	delete(c.open, id)
	if marker.Type == record.ControlCommit {
		if isOpen {
			c.lastCommit[id] = p.base
		}
		return nil, nil
	}
	if d, err := c.load(s); d != nil || err != nil {
		return d, err
	}
	isRight := !isOpen // a transaction without records needs no entry
	if entry, isListed := c.entries[p.base]; isListed {
		hasAllRecords := !isOpen || entry.FirstOffset <= first
		wasStable := entry.LastStableOffset <= min(c.firstOpen(), p.nextOffset())
		isRight = entry.ProducerID == id && hasAllRecords && wasStable && !c.claimsCommitted(entry)
	}
	if !isRight {
		return s.indexDamage(txnSuffix, "it does not match the transaction that ends at offset %d", p.base), nil
	}
	return nil, nil
}

// claimsCommitted reports whether an entry spans the last commit of its producer.
func (c *txnCheck) claimsCommitted(t AbortedTxn) bool {
	commit, hasCommitted := c.lastCommit[t.ProducerID]
	return hasCommitted && t.FirstOffset < commit && commit < t.LastOffset
}

// load reads the entries of a segment, unless it has them.
func (c *txnCheck) load(s *segment) (*damage, error) {
	if c.segment == s {
		return nil, nil
	}
	c.segment = s
	c.entries = map[int64]AbortedTxn{}
	err := s.indexes().txns.each(func(_ int, t AbortedTxn) bool {
		c.entries[t.LastOffset] = t
		return true
	})
	if errors.Is(err, errTxnIndex) {
		return s.indexDamage(txnSuffix, "%v", err), nil
	}
	return nil, err
}

// noteTransactional remembers that the segment has a batch of a transaction. Its transaction index is then checked, even if the file is gone.
func (s *segment) noteTransactional(p piece) {
	if p.isTransactional() {
		s.indexes().txns.isNeeded.Store(true)
	}
}

// verifyTxns makes sure that the transaction indexes are right about the records in [from, upTo). listed is what they say about these
// records. It compares them with the markers, unless this process has written them, or has done so before.
func (rd *Reader) verifyTxns(list []*segment, from, upTo int64, listed []AbortedTxn) error {
	upTo = min(upTo, rd.loadedEnd.Load())
	list = segmentsFrom(list, from)
	for i := 0; i < len(list) && max(from, list[i].base) < upTo; i++ {
		s, txns := list[i], &list[i].indexes().txns
		if len(listed) == 0 && !txns.isNeeded.Load() {
			continue
		}
		first, end := txns.unverified(max(from, s.base), min(upTo, rd.segments.nextBase(s, upTo)))
		if first >= end {
			continue
		}
		if err := rd.followTxns(list[i:], first, end); err != nil {
			return err
		}
		if rd.findLeftOut(0, math.MaxInt64) == nil { // otherwise the indexes may still turn out wrong
			txns.setVerified(first, end)
		}
	}
	return nil
}

// followTxns checks the batches from the offset from on, until all transactions with records below upTo have ended.
func (rd *Reader) followTxns(list []*segment, from, upTo int64) error {
	walk := txnWalk{from: from, upTo: upTo}
	for _, s := range list {
		view, err := rd.openView(s)
		if err != nil {
			return err
		}
		done, err := walk.through(&view)
		view.close()
		if err != nil {
			return err
		}
		if done {
			break
		}
	}
	// The walk may have ended before the marker of an entry that begins too early.
	return rd.eachAborted(list, from, upTo, func(s *segment, t AbortedTxn) *damage {
		if walk.check.claimsCommitted(t) {
			return s.indexDamage(txnSuffix, "its entry for offset %d includes a committed transaction", t.LastOffset)
		}
		return nil
	})
}

// offsetRange is the offsets [from, to).
type offsetRange struct{ from, to int64 }

// txnWalk is the state of followTxns.
type txnWalk struct {
	from, upTo int64
	check      txnCheck
}

// through follows the transactions in one segment. done means that no later batch matters.
func (w *txnWalk) through(v *view) (done bool, err error) {
	batches, err := v.verifyAt(w.from)
	if err != nil {
		return false, err
	}
	defer batches.release()
	for batches.offset < w.upTo || w.check.hasOpenBelow(w.upTo) {
		p, err := batches.nextFrom(w.from)
		switch {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case p.damage != nil:
			// These batches may abort an open transaction, and nothing else confirms the index.
			if p.damage.From < p.damage.To && w.check.hasOpenBelow(w.upTo) {
				return false, v.report(p.damage)
			}
			w.check.forget()
			if err := v.reportIfAny(p.damage, nil); err != nil {
				return false, err
			}
			continue
		}
		if d, err := w.check.add(v.segment, p); err != nil {
			return false, err
		} else if d != nil {
			return false, v.report(d)
		}
	}
	return true, nil
}

// unverified returns the offsets that must be verified so that the verified ones include [from, to), and stay one range.
func (x *txnIndex) unverified(from, to int64) (first, end int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	low, high := x.file.base+int64(x.verifiedFrom), x.file.base+int64(x.verifiedTo)
	switch {
	case low == high, from < low && to > high:
		return from, to
	case from < low:
		return from, low
	}
	return high, to
}

// setVerified adds offsets to the verified ones, unless other offsets lie in between.
func (x *txnIndex) setVerified(from, to int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	low := uint32(min(from-x.file.base, math.MaxUint32))
	high := uint32(min(to-x.file.base, math.MaxUint32))
	if x.verifiedFrom == x.verifiedTo {
		x.verifiedFrom = low
		x.verifiedTo = high
	} else if low <= x.verifiedTo && high >= x.verifiedFrom {
		x.verifiedFrom = min(x.verifiedFrom, low)
		x.verifiedTo = max(x.verifiedTo, high)
	}
}
