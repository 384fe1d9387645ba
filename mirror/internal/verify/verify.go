// Package verify decides whether the copy of a compacted partition has missed a tombstone or a marker that it needs. It does no I/O of
// its own.
//
// A log cleaner removes a tombstone only after the older records of its key, and a transaction marker only after the batches
// of its transaction. Suppose that a key has a value at offset 5 and a tombstone at 9. If the source has removed the tombstone, it
// has removed the value too. A copy that has missed the tombstone is wrong only if it still has that value, and no later record of
// the key. So the check looks for records that the copy has, and that the source has removed.
//
// The check has two phases. First, compare reads both logs side by side. It checks the markers, and collects the "suspects":
// the keys that the source may have deleted without the copy's knowledge. Then judge reads the copy again, and fails if such
// a key still ends with the deleted value.
package verify

import (
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// ErrStale means that the copy is wrong, or that it can no longer be shown to be right.
var ErrStale = errors.New("the copy is stale")

var errTooManyKeys = errors.New("too many keys differ")

// ReadFunc returns batches from an offset on. The last one may be cut off. They are valid until the next call.
type ReadFunc func(offset int64) ([]byte, error)

// Check is one comparison of a copied log with one replica of the source.
//
// Compaction leaves gaps in the offsets that the copy fetches. If the copy was behind for longer than delete.retention.ms, the
// source may have removed a tombstone or marker in such a gap. The fetch response with that gap is called "doubtful". After a
// doubtful response, the caller lets the copy catch up with the source, and then runs a Check.
type Check struct {
	ReadCopy, ReadSource ReadFunc
	// Aborted returns the copy's aborted transactions that overlap these offsets.
	Aborted func(from, to int64) ([]commitlog.AbortedTxn, error)
	// CatchUp waits until the copy has all that the source has now. It returns the copy's last stable offset.
	CatchUp func() (int64, error)

	Start, Stable, End int64 // the copy's log start offset, last stable offset and log end offset
	SourceStart        int64 // the source's log start offset
	// DoubtfulResponseIn reports whether a doubtful response began in this range of offsets, inclusive. A transaction that was
	// open at such an offset may have lost its marker.
	DoubtfulResponseIn func(from, to int64) bool

	MaxMessageBytes int32
	MaxKeys         int // the most suspects in memory; with more, Run checks the keys in several passes
}

// Run returns nil if each key has the right last record, and each transaction has its marker. The error may wrap ErrStale.
func (c *Check) Run() error {
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	for passes := uint64(1); ; passes *= 2 {
		if err := c.runPasses(seeds, passes); !errors.Is(err, errTooManyKeys) {
			return err
		}
	}
}

// runPasses splits the keys into shares by their hash, and checks each share in a pass of its own. More passes need less memory.
func (c *Check) runPasses(seeds [2]maphash.Seed, passes uint64) error {
	for share := range passes {
		p := pass{
			Check:    c,
			keys:     keyReader{seeds: seeds, share: share, shares: passes, start: c.Start, maxMessageBytes: c.MaxMessageBytes},
			suspects: newSuspects(),
		}
		if err := p.run(); err != nil {
			return err
		}
	}
	return nil
}

// pass checks one share of the keys.
type pass struct {
	*Check
	keys     keyReader
	suspects *suspects
}

func (p *pass) run() error {
	if err := p.compare(); err != nil {
		return err
	}
	if len(p.suspects.offsets) == 0 {
		return nil
	}
	stable, err := p.CatchUp() // the source may have removed a value because of a newer record that the copy has yet to get
	if err != nil {
		return err
	}
	return p.judge(stable)
}

// compare reads both logs side by side, and collects the suspects.
func (p *pass) compare() error {
	own := &cursor{read: p.ReadCopy, aborted: p.Aborted, next: p.Start, end: p.End}
	theirs := &cursor{read: p.ReadSource, next: max(p.Start, p.SourceStart), end: p.End}
	markers := markerCheck{doubtfulResponseIn: p.DoubtfulResponseIn, previousEnd: p.Start, openTxns: map[int64]*transaction{}}
	for {
		ownBatch, err := own.peek()
		if err != nil {
			return err
		}
		theirBatch, err := theirs.peek()
		if err != nil {
			return err
		}
		if ownBatch == nil && theirBatch == nil {
			return nil
		}
		// Compaction keeps the end offset of a batch, so that offset identifies the batch in both logs. Take the batch that ends
		// first (the end of nil is infinite). takeAt returns nil for a log that lacks it.
		batchEnd := min(endOf(ownBatch), endOf(theirBatch))
		ownBatch = own.takeAt(batchEnd)
		theirBatch = theirs.takeAt(batchEnd)
		if err := markers.add(ownBatch, theirBatch); err != nil {
			return err
		}
		switch {
		case isMarker(theirBatch):
			// The source's tombstones in a transaction make their keys suspects only if this marker commits it.
			err = p.suspects.endTransaction(theirBatch)
		case batchEnd > p.Stable, own.isAborted(ownBatch):
			// Skip the batch. Records that are not committed replace or delete no others.
		default:
			err = p.compareBatches(ownBatch, theirBatch)
		}
		if err != nil {
			return err
		}
		if p.suspects.size() > p.MaxKeys {
			return errTooManyKeys
		}
	}
}

// compareBatches compares the records that compaction has left of one batch in the copy (own) and in the source (theirs).
// Either may be nil. If own is not nil, it must be committed.
func (p *pass) compareBatches(own, theirs record.Batch) error {
	if len(p.suspects.offsets) == 0 && string(own) == string(theirs) {
		return nil // equal batches add no suspect, and there is none that they could clear
	}
	inCopy, err := p.keys.records(own)
	if err != nil {
		return err
	}
	inSource, err := p.keys.records(theirs)
	if err != nil {
		return err
	}
	p.suspects.addDifferences(inCopy, inSource, theirs)
	return nil
}

// judge reads the copy up to an offset. It fails if the last record of a suspect key is a value that the source has deleted.
func (p *pass) judge(stable int64) error {
	own := &cursor{read: p.ReadCopy, aborted: p.Aborted, next: p.Start, end: stable}
	staleValues := map[key]int64{} // the offsets of values that the source has deleted, but the copy still has
	for {
		b, err := own.peek()
		if err != nil {
			return err
		}
		if b == nil {
			break
		}
		own.takeAt(endOf(b))
		if own.isAborted(b) {
			continue
		}
		records, err := p.keys.records(b)
		if err != nil {
			return err
		}
		for _, r := range records {
			deletedUpTo, isSuspect := p.suspects.offsets[r.key]
			// The source has deleted the key's values up to that offset. A later value or any tombstone makes the copy right.
			if isSuspect && r.hasValue && r.offset <= deletedUpTo {
				staleValues[r.key] = r.offset
			} else {
				delete(staleValues, r.key)
			}
		}
	}
	for _, offset := range staleValues { // report any one of them
		return fmt.Errorf("%w: the source has deleted the record at offset %d, and the copy has no later one of its key", ErrStale, offset)
	}
	return nil
}
