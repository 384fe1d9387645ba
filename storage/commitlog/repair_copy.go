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

// segmentCopy writes the batches of a damaged segment to its replacement. It takes each from the segment or from another replica.
type segmentCopy struct {
	view
	repair   *repair
	to       *Replacement // nil in a rehearsal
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

func (r *repair) newCopy(s *segment, to *Replacement) (*segmentCopy, error) {
	v, err := r.log.openUncachedView(s)
	if err != nil {
		return nil, err
	}
	c := &segmentCopy{view: v, repair: r, to: to, prefersReplicas: to != nil && v.mayHaveHoles(s)}
	c.written = header{last: s.base - 1, epoch: record.NoLeaderEpoch}
	c.epochAfter = record.NoLeaderEpoch
	return c, nil
}

func (c *segmentCopy) copyAll() error {
	if err := c.copy(c.segment.base, c.limit); err != nil {
		return err
	}
	// A segment that ends early would look damaged.
	if c.written.nextOffset() < c.limit && fits(c.segment.base, c.limit-1) {
		if err := c.addFiller(c.limit-1, c.limit); err != nil {
			return err
		}
	}
	return c.flush()
}

// copy copies the offsets [from, end).
func (c *segmentCopy) copy(from, end int64) error {
	for c.next = from; c.next < end; {
		if err := c.repair.ctx.Err(); err != nil {
			return err
		}
		if start := c.offsets.localStart(); c.prefersReplicas && c.next < start { // no replica returns deleted records
			c.next = start
			continue
		}
		if c.prefersReplicas && c.next < c.offsets.highWatermark.Load() { // no replica compacts records that are not committed
			err := c.copyFromReplica(end, true)
			if err == nil {
				continue
			}
			if !errors.Is(err, ErrUnrepairable) && !errors.Is(err, ErrReplicaAbsent) && !errors.Is(err, ErrNotCommitted) {
				return err
			}
		}
		if err := c.copyOwn(end); err != nil {
			return err
		}
	}
	return nil
}

// copyOwn copies about repairStep bytes of the segment's batches, or replaces the damage that it meets first.
func (c *segmentCopy) copyOwn(end int64) error {
	batches, err := c.verifyAt(c.next)
	if err != nil {
		return err
	}
	defer batches.release()
	keepsContradicted := false
	for copied := int64(0); copied < repairStep && c.next < end; {
		p, err := batches.nextFrom(c.next)
		switch {
		case errors.Is(err, io.EOF):
			c.next = end
			return nil
		case err != nil:
			return err
		case p.damage == nil && p.base <= c.written.last:
			p.damage = c.contradict(p.header, "another replica has other batches at these offsets")
			p.batch = nil
		}
		if p.damage != nil && !(keepsContradicted && p.damage.Kind == contradiction) {
			if err := c.replaceDamage(p, end); !errors.Is(err, errKeepContradicted) {
				return err
			}
			keepsContradicted = true
		}
		if err := c.addOwn(batches, p); err != nil {
			return err
		}
		copied += max(p.size, 1)
	}
	return nil
}

// errKeepContradicted means that no replica knows better, so batches with the right checksum stay.
var errKeepContradicted = errors.New("the batches stay")

// replaceDamage copies the offsets of a damaged piece from other replicas.
func (c *segmentCopy) replaceDamage(p piece, end int64) error {
	if p.batch != nil {
		c.contradicted = p.header
	}
	p.batch = nil
	c.damaged = append(c.damaged, p)
	d := p.damage
	if err := c.report(d); errors.Is(err, errTruncated) {
		return err
	}
	c.next = max(c.next, min(d.To, c.offsets.localStart())) // deleted records need no repair
	begin := max(c.next, d.From)                            // a hole may lie before the damage
	after, err := c.intactFrom(d.To)
	if err != nil {
		return err
	}
	c.epochAfter = after.epoch
	for c.next < min(d.To, end) {
		err := c.copyFromReplica(end, d.Kind == contradiction || c.mayHaveHoles(c.segment))
		// A leader with a contradiction may serve no follower. They would never learn that these offsets are committed.
		knowsNoBetter := errors.Is(err, ErrUnrepairable) || errors.Is(err, ErrNotCommitted)
		switch {
		case knowsNoBetter && d.Kind == contradiction && c.next <= begin:
			return errKeepContradicted
		case errors.Is(err, ErrUnrepairable):
			err = c.skip(*d, min(d.To, end))
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", c.next, err)
		}
	}
	return nil
}

// addOwn adds a piece of the segment that is intact, or only contradicted.
func (c *segmentCopy) addOwn(batches *verifier, p piece) error {
	if p.batch == nil { // the offsets at the segment's end have no batches
		if c.to != nil {
			c.repair.emptied += p.damage.To - max(c.next, p.damage.From)
		}
		c.next = max(c.next, p.damage.To)
		return nil
	}
	if p.base <= c.written.last {
		c.next = max(c.next, p.nextOffset())
		return nil
	}
	if p.damage != nil && p.magic >= 2 {
		epoch, err := c.epochOfContradicted(batches, p.header)
		if err != nil {
			return err
		}
		p.epoch = epoch
		p.batch.SetLeaderEpoch(epoch)
	}
	return c.add(p.header, p.batch)
}

// epochOfContradicted returns the leader epoch for the verifier's last batch, which no replica can replace. Epochs ascend. So the list
// is right if the batch does not fit between its neighbours, and wrong if the batch before has a later epoch.
func (c *segmentCopy) epochOfContradicted(batches *verifier, h header) (int32, error) {
	after, hasAfter, err := batches.peek()
	if err != nil {
		return 0, err
	}
	before, err := c.epochBefore(h)
	if err != nil {
		return 0, err
	}
	listed := epochAt(c.epochList, h.last)
	isInOrder := h.epoch >= before && (hasAfter && h.epoch <= after.epoch || h.epoch == before)
	switch {
	case isInOrder, listed < 0, c.repair.diverges:
		return h.epoch, nil
	case listed < before:
		return max(h.epoch, before), nil
	}
	return listed, nil
}

// epochBefore returns the leader epoch of the batch before h, which may be in an earlier segment. It is −1 if there is none.
func (c *segmentCopy) epochBefore(h header) (int32, error) {
	if c.written.size > 0 || h.base <= c.offsets.localStart() {
		return c.written.epoch, nil
	}
	before, err := c.intactFrom(h.base - 1)
	if before.base >= h.base { // compaction has left a hole
		return c.repair.lastEpoch, err
	}
	return before.epoch, err
}

// intactFrom returns the log's first intact batch that ends at or after an offset. If there is none, the result lies beyond all
// offsets and has the leader epoch −1.
func (c *segmentCopy) intactFrom(offset int64) (header, error) {
	search := epochSearch{core: c.core}
	h, found, err := search.batchFrom(offset)
	if !found {
		h = header{base: math.MaxInt64, epoch: record.NoLeaderEpoch}
	}
	return h, err
}

func (c *segmentCopy) add(h header, b record.Batch) error {
	c.written = h
	c.next = max(c.next, h.nextOffset())
	if c.to == nil {
		return nil
	}
	c.out = append(c.out, b...)
	if h.magic >= 2 {
		c.repair.lastEpoch = h.epoch
		if _, agrees := c.listedEpoch(h); !agrees {
			c.repair.contradicts = true
		}
		if ended := c.repair.producers.Append(b); ended != nil && ended.Aborted {
			if err := c.to.segment.indexes().txns.addCompleted(ended); err != nil {
				return c.to.failed(err)
			}
		}
	}
	if len(c.out) < repairStep {
		return nil
	}
	return c.flush()
}

func (c *segmentCopy) flush() error {
	if err := c.to.Append(c.out); err != nil {
		return err
	}
	if pace := c.repair.options.Pace; pace != nil {
		pace(len(c.out))
	}
	c.out = c.out[:0]
	return nil
}

// addFiller adds an empty batch for the offsets [from, to), which must belong to one leader epoch.
func (c *segmentCopy) addFiller(from, to int64) error {
	return c.addBuilt(record.Filler(int32(to-from), c.timestamp()), from)
}

// timestamp returns a timestamp for a batch that the repair builds. It does not make the segment look newer.
func (c *segmentCopy) timestamp() int64 {
	if c.written.size > 0 && c.written.maxTimestamp >= 0 {
		return c.written.maxTimestamp
	}
	return max(c.modified.UnixMilli(), 0)
}

// addBuilt gives a batch that the repair has built its offset and its leader epoch, and adds it.
func (c *segmentCopy) addBuilt(b record.Batch, offset int64) error {
	b.SetBaseOffset(offset)
	epoch, err := c.epochOfBuilt(offset)
	if err != nil {
		return err
	}
	b.SetLeaderEpoch(epoch)
	h, _, _, err := splitBatch(b)
	if err != nil {
		return err
	}
	return c.add(h, b)
}

// epochOfBuilt returns the leader epoch for a batch that the repair builds. The list of epochs may be the damaged file, so the
// batches on both sides bound its answer.
func (c *segmentCopy) epochOfBuilt(offset int64) (int32, error) {
	epoch := epochAt(c.epochs.all(), offset)
	after, err := c.intactFrom(offset + 1)
	if after.epoch >= 0 {
		epoch = min(epoch, after.epoch)
	}
	return max(epoch, c.written.epoch, c.repair.lastEpoch), err
}

// setAside saves the damaged bytes for the operator. Pieces that touch each other share a file.
func (c *segmentCopy) setAside(pieces []piece) error {
	aside := c.repair.log.aside
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.position, b.position) })
	for len(pieces) > 0 && aside != nil {
		first, last := pieces[0], pieces[0]
		for len(pieces) > 0 && pieces[0].position <= last.position+last.size {
			last = pieces[0]
			pieces = pieces[1:]
		}
		offsets := offsetRange{first.damage.From, last.damage.To}
		if err := c.copyDamagedAside(aside, offsets, first.position, last.position+last.size); err != nil {
			return c.status.storageError("setting damaged bytes aside", err)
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
