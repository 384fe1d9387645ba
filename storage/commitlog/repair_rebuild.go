package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// repairStep is how many bytes a repair collects for one write.
const repairStep = 1 << 20

// rebuilder writes the batches of a damaged segment to its replacement. It takes each from the segment or from another replica. A
// "contradicted" batch has the right checksum, but disagrees with another file, such as the list of leader epochs.
type rebuilder struct {
	view
	repair   *repair
	to       *Replacement // nil in a "rehearsal", which only tests whether the damage can be replaced
	modified time.Time    // when the old file was last written

	// prefersReplicas means that the log is compacted, so its own batches are only the last resort.
	prefersReplicas bool
	written         header // the last batch so far
	next            int64  // the first offset that is still to be copied
	out             []byte // batches that wait for their write
	damaged         []piece
	skipped         []offsetRange // the offsets that were replaced by empty batches
	// contradicted is the last batch of the segment that has contradicted another file, or the zero value.
	contradicted header
	epochAfter   int32 // the leader epoch of the intact batch after the last damaged piece, or −1
}

func (r *repair) newRebuilder(s *segment, to *Replacement) (*rebuilder, error) {
	v, err := r.log.openUncachedView(s)
	if err != nil {
		return nil, err
	}
	rb := &rebuilder{view: v, repair: r, to: to, prefersReplicas: to != nil && v.mayHaveHoles(s)}
	rb.written = header{last: s.base - 1, epoch: record.NoLeaderEpoch}
	rb.epochAfter = record.NoLeaderEpoch
	return rb, nil
}

func (rb *rebuilder) copyAll() error {
	if err := rb.copy(rb.segment.base, rb.limit); err != nil {
		return err
	}
	// A segment that ends early would look damaged.
	if rb.written.nextOffset() < rb.limit && fits(rb.segment.base, rb.limit-1) {
		if err := rb.addFiller(rb.limit-1, rb.limit); err != nil {
			return err
		}
	}
	return rb.flush()
}

// copy copies the offsets [from, end).
func (rb *rebuilder) copy(from, end int64) error {
	for rb.next = from; rb.next < end; {
		if err := rb.repair.ctx.Err(); err != nil {
			return err
		}
		if start := rb.offsets.localStart(); rb.prefersReplicas && rb.next < start { // no replica returns deleted records
			rb.next = start
			continue
		}
		if rb.prefersReplicas && rb.next < rb.offsets.highWatermark.Load() { // no replica compacts records that are not committed
			err := rb.fetchFromReplica(end, true)
			if err == nil {
				continue
			}
			if !errors.Is(err, ErrUnrepairable) && !errors.Is(err, ErrReplicaAbsent) && !errors.Is(err, ErrNotCommitted) {
				return err
			}
		}
		if err := rb.copyOwn(end); err != nil {
			return err
		}
	}
	return nil
}

// copyOwn copies about repairStep bytes of the segment's batches, or replaces the damage that it meets first.
func (rb *rebuilder) copyOwn(end int64) error {
	batches, err := rb.verifyAt(rb.next)
	if err != nil {
		return err
	}
	defer batches.release()
	keepsContradicted := false
	for copied := int64(0); copied < repairStep && rb.next < end; {
		p, err := batches.nextFrom(rb.next)
		switch {
		case errors.Is(err, io.EOF):
			rb.next = end
			return nil
		case err != nil:
			return err
		case p.damage == nil && p.base <= rb.written.last:
			p.damage = rb.contradict(p.header, "another replica has other batches at these offsets")
			p.batch = nil
		}
		if p.damage != nil && !(keepsContradicted && p.damage.Kind == contradiction) {
			if err := rb.replaceDamage(p, end); !errors.Is(err, errKeepContradicted) {
				return err
			}
			keepsContradicted = true
		}
		if err := rb.addOwn(batches, p); err != nil {
			return err
		}
		copied += max(p.size, 1)
	}
	return nil
}

// errKeepContradicted means that no replica knows better, so batches with the right checksum stay.
var errKeepContradicted = errors.New("the batches stay")

// replaceDamage fetches the offsets of a damaged piece from other replicas.
func (rb *rebuilder) replaceDamage(p piece, end int64) error {
	if p.batch != nil {
		rb.contradicted = p.header
	}
	p.batch = nil
	rb.damaged = append(rb.damaged, p)
	d := p.damage
	if err := rb.report(d); errors.Is(err, errTruncated) {
		return err
	}
	rb.next = max(rb.next, min(d.To, rb.offsets.localStart())) // deleted records need no repair
	begin := max(rb.next, d.From)                              // a hole may lie before the damage
	after, err := rb.intactFrom(d.To)
	if err != nil {
		return err
	}
	rb.epochAfter = after.epoch
	for rb.next < min(d.To, end) {
		err := rb.fetchFromReplica(end, d.Kind == contradiction || rb.mayHaveHoles(rb.segment))
		// A leader with a contradiction may serve no follower. The followers would then never learn that these offsets are committed.
		knowsNoBetter := errors.Is(err, ErrUnrepairable) || errors.Is(err, ErrNotCommitted)
		switch {
		case knowsNoBetter && d.Kind == contradiction && rb.next <= begin:
			return errKeepContradicted
		case errors.Is(err, ErrUnrepairable):
			err = rb.skip(*d, min(d.To, end))
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", rb.next, err)
		}
	}
	return nil
}

// addOwn adds a piece of the segment that is intact, or only contradicted.
func (rb *rebuilder) addOwn(batches *verifier, p piece) error {
	if p.batch == nil { // the offsets at the segment's end have no batches
		if rb.to != nil {
			rb.repair.emptied += p.damage.To - max(rb.next, p.damage.From)
		}
		rb.next = max(rb.next, p.damage.To)
		return nil
	}
	if p.base <= rb.written.last {
		rb.next = max(rb.next, p.nextOffset())
		return nil
	}
	if p.damage != nil && p.magic >= 2 {
		epoch, err := rb.epochOfContradicted(batches, p.header)
		if err != nil {
			return err
		}
		p.epoch = epoch
		p.batch.SetLeaderEpoch(epoch)
	}
	return rb.add(p.header, p.batch)
}

// epochOfContradicted returns the leader epoch for the verifier's last batch, which no replica can replace. Epochs ascend. So the list
// of epochs is right if the batch does not fit between its neighbours, and wrong if the batch before has a later epoch.
func (rb *rebuilder) epochOfContradicted(batches *verifier, h header) (int32, error) {
	after, hasAfter, err := batches.peek()
	if err != nil {
		return 0, err
	}
	before, err := rb.epochBefore(h)
	if err != nil {
		return 0, err
	}
	listed := epochAt(rb.epochList, h.last)
	isInOrder := h.epoch >= before && (hasAfter && h.epoch <= after.epoch || h.epoch == before)
	switch {
	case isInOrder, listed < 0, rb.repair.diverges:
		return h.epoch, nil
	case listed < before:
		return max(h.epoch, before), nil
	}
	return listed, nil
}

// epochBefore returns the leader epoch of the batch before h, which may be in an earlier segment. It is −1 if there is none.
func (rb *rebuilder) epochBefore(h header) (int32, error) {
	if rb.written.size > 0 || h.base <= rb.offsets.localStart() {
		return rb.written.epoch, nil
	}
	before, err := rb.intactFrom(h.base - 1)
	if before.base >= h.base { // compaction has left a hole
		return rb.repair.lastEpoch, err
	}
	return before.epoch, err
}

// intactFrom returns the log's first intact batch that ends at or after an offset. If there is none, the result lies beyond all
// offsets and has the leader epoch −1.
func (rb *rebuilder) intactFrom(offset int64) (header, error) {
	search := epochSearch{core: rb.core}
	h, found, err := search.batchFrom(offset)
	if !found {
		h = header{base: math.MaxInt64, epoch: record.NoLeaderEpoch}
	}
	return h, err
}

func (rb *rebuilder) add(h header, b record.Batch) error {
	rb.written = h
	rb.next = max(rb.next, h.nextOffset())
	if rb.to == nil {
		return nil
	}
	rb.out = append(rb.out, b...)
	if h.magic >= 2 {
		rb.repair.lastEpoch = h.epoch
		if _, agrees := rb.listedEpoch(h); !agrees {
			rb.repair.contradicts = true
		}
		if ended := rb.repair.producers.Append(b); ended != nil && ended.Aborted {
			if err := rb.to.segment.indexes().txns.addCompleted(ended); err != nil {
				return rb.to.failed(err)
			}
		}
	}
	if len(rb.out) < repairStep {
		return nil
	}
	return rb.flush()
}

func (rb *rebuilder) flush() error {
	if err := rb.to.Append(rb.out); err != nil {
		return err
	}
	if pace := rb.repair.options.Pace; pace != nil {
		pace(len(rb.out))
	}
	rb.out = rb.out[:0]
	return nil
}

// addFiller adds an empty batch for the offsets [from, to), which must belong to one leader epoch.
func (rb *rebuilder) addFiller(from, to int64) error {
	return rb.addBuilt(record.Filler(int32(to-from), rb.timestamp()), from)
}

// timestamp returns a timestamp for a batch that the repair builds. It does not make the segment look newer.
func (rb *rebuilder) timestamp() int64 {
	if rb.written.size > 0 && rb.written.maxTimestamp >= 0 {
		return rb.written.maxTimestamp
	}
	return max(rb.modified.UnixMilli(), 0)
}

// addBuilt gives a batch that the repair has built its offset and its leader epoch, and adds it.
func (rb *rebuilder) addBuilt(b record.Batch, offset int64) error {
	b.SetBaseOffset(offset)
	epoch, err := rb.epochOfBuilt(offset)
	if err != nil {
		return err
	}
	b.SetLeaderEpoch(epoch)
	h, _, _, err := splitBatch(b)
	if err != nil {
		return err
	}
	return rb.add(h, b)
}

// epochOfBuilt returns the leader epoch for a batch that the repair builds. The list of epochs may be the damaged file, so the
// batches on both sides bound its answer.
func (rb *rebuilder) epochOfBuilt(offset int64) (int32, error) {
	epoch := epochAt(rb.epochs.all(), offset)
	after, err := rb.intactFrom(offset + 1)
	if after.epoch >= 0 {
		epoch = min(epoch, after.epoch)
	}
	return max(epoch, rb.written.epoch, rb.repair.lastEpoch), err
}

// setAside saves the damaged bytes for the operator. Pieces that touch each other share a file.
func (rb *rebuilder) setAside(pieces []piece) error {
	aside := rb.repair.log.aside
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.position, b.position) })
	for len(pieces) > 0 && aside != nil {
		first, last := pieces[0], pieces[0]
		for len(pieces) > 0 && pieces[0].position <= last.position+last.size {
			last = pieces[0]
			pieces = pieces[1:]
		}
		offsets := offsetRange{first.damage.From, last.damage.To}
		if err := rb.copyDamagedAside(aside, offsets, first.position, last.position+last.size); err != nil {
			return rb.status.storageError("setting damaged bytes aside", err)
		}
	}
	return nil
}

// copyDamagedAside saves the bytes between two positions, as far as the file has them.
func (v *view) copyDamagedAside(aside Aside, offsets offsetRange, from, to int64) error {
	size, err := v.file.Size()
	bytes := min(to, size) - from
	if err != nil || bytes <= 0 {
		return err
	}
	removed := Removed{Partition: v.status.partition, First: offsets.from, Last: max(offsets.to-1, offsets.from), Bytes: bytes, Damaged: true}
	return aside.Copy(removed, v.file, from)
}
