package commitlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A repair writes a damaged segment anew, and swaps it in as compaction does. The new segment has the intact batches of the old one,
// and those of other replicas in place of the damaged ones. Its indexes are built from these batches. So a crash at any point leaves
// the old segment or the new one, and a repair never removes an intact record.
//
// A compacted log is fetched as a whole from another replica instead. Its replicas differ: one may have dropped a tombstone together
// with a record that the other still has. A mixture of both would bring that record back.

// RepairOptions are the parameters of Log.Repair.
type RepairOptions struct {
	Replicas Replicas
	// MayGiveUp, if set, reports whether the repair may skip the offsets [from, to), which no replica has. A segment stays as it is
	// unless all such offsets in it may be skipped.
	MayGiveUp func(from, to int64) bool
	// GiveUp is called for skipped offsets just before they leave the log. MayGiveUp needs it.
	GiveUp func(from, to int64) error
	// Pace, if set, is called after each piece of work with its bytes. It may pause.
	Pace func(bytes int)
}

// Repair tries to end all damage of the log. Appends and reads go on meanwhile. Only one goroutine at a time may call it.
// After an error, some damage is left, and the caller should try again later. The error wraps ErrUnrepairable if that cannot help.
func (l *Log) Repair(ctx context.Context, o RepairOptions) error {
	if err := l.beginRepair(); err != nil {
		return err
	}
	var errs []error
	var done []*segment
	for _, d := range l.knownDamage() {
		list := l.segments.list()
		if !hasSegmentAt(list, d.Segment) || slices.ContainsFunc(done, func(s *segment) bool { return s.base == d.Segment }) {
			continue
		}
		r := repair{ctx: ctx, log: l, options: o, lastEpoch: record.NoLeaderEpoch, donors: map[int32]bool{}}
		r.segments = l.segmentsToRepair(list, d.Segment)
		done = append(done, r.segments...)
		if err := r.run(); err != nil {
			r.noteFailure(err)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// beginRepair stores the list of damage.
func (l *Log) beginRepair() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	return l.forgetRemovedDamage("retention has deleted the records")
}

// segmentsToRepair returns the segments that must be written anew, together, for damage in the one with this base offset.
func (l *Log) segmentsToRepair(list []*segment, base int64) []*segment {
	s := list[indexOfSegment(list, base)]
	if !l.mayHaveHoles(s) {
		return []*segment{s}
	}
	return slices.DeleteFunc(slices.Clone(list), func(other *segment) bool {
		return !l.mayHaveHoles(other) || other != s && other == list[len(list)-1] && other.size.Load() == 0
	})
}

// repair replaces consecutive segments. Only one goroutine uses it.
type repair struct {
	ctx      context.Context
	log      *Log
	options  RepairOptions
	segments []*segment

	producers *producerstate.State // at the next batch; it tells which transactions the markers abort
	lastEpoch int32                // the leader epoch of the last batch that was written, also in an earlier segment
	// contradicts means that the list of leader epochs disagrees with a batch that was written.
	contradicts bool
	// diverges means that another replica has a batch that fits the list of leader epochs, but reaches past the end of a segment here.
	// So that segment has other records than the list says.
	diverges bool

	// These fields are for the report.
	donors  map[int32]bool // the brokers whose batches were used
	skipped int64          // how many offsets were given up
	lacking []offsetRange  // the offsets that no replica has
	refused []offsetRange  // those of them that must not be given up
	emptied int64          // how many offsets at the end of a segment no replica has, where compaction may explain that
}

func (r *repair) run() error {
	l := r.log
	// A segment can have a gigabyte, so first make sure that its known damage can be replaced. This "rehearsal" writes nothing.
	found := map[*segment][]piece{}
	for _, s := range r.segments {
		var err error
		if found[s], err = r.rehearse(s); err != nil {
			return err
		}
	}
	if err := r.checkLacking(); err != nil {
		if r.diverges { // a truncation ends the damage, but it needs a list that agrees with the batches
			return errors.Join(err, l.Checker().rebuildEpochs())
		}
		return err
	}
	compaction, err := r.prepare()
	if err != nil {
		return err
	}
	for _, s := range r.segments {
		if err := r.replace(compaction, s, found[s]); err != nil {
			return err
		}
	}
	if r.contradicts {
		if err := l.Checker().rebuildEpochs(); err != nil {
			return err
		}
	}
	return r.finish()
}

// checkLacking returns an error if offsets are missing. A repair goes on after the first ones, so that the operator sees all of
// them.
func (r *repair) checkLacking() error {
	if len(r.refused) == 0 {
		return nil
	}
	return fmt.Errorf("offset %d: %w", r.refused[0].from, ErrUnrepairable)
}

// has reports whether damage lies in one of the repair's segments.
func (r *repair) has(d damage) bool {
	return hasSegmentAt(r.segments, d.Segment)
}

// rehearse fetches replacements for the known damage of a segment without writing them, and returns the damaged pieces.
func (r *repair) rehearse(s *segment) (found []piece, err error) {
	for _, d := range r.log.knownDamage() {
		if d.Segment != s.base || d.From == d.To {
			continue
		}
		rb, err := r.newRebuilder(s, nil)
		if err != nil {
			return nil, err
		}
		err = rb.copy(d.From, min(d.To, rb.limit))
		rb.close()
		if err != nil {
			return nil, err
		}
		found = append(found, rb.damaged...)
	}
	return found, nil
}

// prepare seals the segments, makes the log durable, and finds the state of the producers at the first segment.
func (r *repair) prepare() (*Compaction, error) {
	l := r.log
	if err := r.checkSpace(); err != nil {
		return nil, err
	}
	if err := r.seal(); err != nil {
		return nil, err
	}
	compaction, err := l.Compactor.Begin()
	if err != nil {
		return nil, err
	}
	compaction.isRepair = true
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	base := r.segments[0].base
	snapshot, _, err := l.Producers.stateAtSegmentBase(base)
	if err != nil {
		return nil, err
	}
	producers, err := producerstate.Decode(snapshot)
	const neverExpire, anyTime = math.MaxInt64, 0
	r.producers = producerstate.New(neverExpire)
	r.producers.Load(producers, base, anyTime)
	return compaction, err
}

// checkSpace returns an error if a copy of the largest segment would fill the disk. That would stop producers.
func (r *repair) checkSpace() error {
	var need int64
	for _, s := range r.segments {
		need = max(need, s.size.Load())
	}
	usable, _, err := r.log.dir.fs.Space(r.log.Dir())
	if err == nil && usable < need+repairStep {
		return fmt.Errorf("the disk has %d bytes free, and the new segment needs %d: %w", usable, need, vfs.ErrNoSpace)
	}
	return nil
}

// seal begins a new segment if the repair includes the active one. It also tells compaction to start over.
func (r *repair) seal() error {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	if active := l.segments.active(); active == r.segments[len(r.segments)-1] {
		if l.EndOffset() == active.base {
			r.segments = r.segments[:len(r.segments)-1]
			return r.resetEmpty(active)
		}
		if err := l.appender.roll(l.EndOffset()); err != nil {
			return err
		}
	}
	if !l.Config().Compact {
		return nil
	}
	// The other replica may have older records than this one has kept. Their tombstones must stay until they are compacted again.
	l.Compactor.onEmptied()
	return l.Metadata.writeCheckpoints()
}

// errOnlyIndexes ends the repair of an active segment without batches. Its damage is gone, and the next repair does the rest.
var errOnlyIndexes = errors.New("the empty segment has new indexes")

// resetEmpty empties the files of the active segment, which has no batch. The caller holds mu.
func (r *repair) resetEmpty(s *segment) error {
	l := r.log
	if err := errors.Join(s.indexes().offsets.reset(), s.indexes().times.reset(), s.indexes().txns.truncateEntries(0)); err != nil {
		return l.status.failUnlessFull("emptying the indexes", err)
	}
	s.setMaxTimestamp(timestampOffset{record.NoTimestamp, s.base})
	s.synced = false
	l.endDamage(func(d damage) bool { return d.Segment == s.base }, replicastatus.DamageRepaired, "the indexes are built anew")
	return errors.Join(l.saveDamage(), errOnlyIndexes)
}

// replace writes one segment anew. found has the damaged pieces that are known in it.
func (r *repair) replace(compaction *Compaction, s *segment, found []piece) error {
	old := Sealed{BaseOffset: s.base, reader: &r.log.Reader, segment: s}
	modified, err := old.Modified()
	if err != nil {
		return err
	}
	to, err := compaction.Replace([]Sealed{old})
	if err != nil {
		return err
	}
	defer to.Discard()
	rb, err := r.newRebuilder(s, to)
	if err != nil {
		return err
	}
	defer rb.close()
	rb.modified = modified
	if err := rb.copyAll(); err != nil {
		return err
	}
	if err := r.checkLacking(); err != nil {
		return err
	}
	if err := rb.setAside(append(found, rb.damaged...)); err != nil {
		return err
	}
	for _, lost := range rb.skipped {
		if err := r.options.GiveUp(lost.from, lost.to); err != nil {
			return err
		}
		r.skipped += lost.to - lost.from
	}
	if err := to.Finish(modified); err != nil {
		return err
	}
	if rb.prefersReplicas {
		r.log.noteTruncation(s.base) // a move to another disk must not mix the old segments with the new ones
	}
	return nil
}

// finish ends the damage of the segments.
func (r *repair) finish() error {
	l := r.log
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.status.checkOpen(); err != nil {
		return err
	}
	if i := slices.IndexFunc(l.knownDamage(), func(d damage) bool { return r.has(d) && d.LeftOut }); i >= 0 {
		if err := r.rebuildProducers(l.knownDamage()[i].From); err != nil {
			return l.status.fail("rebuilding the state of producers", err)
		}
	}
	state, detail := r.outcome()
	l.endDamage(r.has, state, detail)
	return l.saveDamage()
}

// rebuildProducers builds the state of the producers again, because it lacks the batches from an offset on. The transaction indexes
// that were built from the old state are checked at their next use. The caller holds syncMu and mu.
func (r *repair) rebuildProducers(from int64) error {
	l := r.log
	if err := l.Producers.snapshots.dropIf(func(at int64) bool { return at > from }); err != nil {
		return err
	}
	if err := l.dir.syncOrFail(); err != nil {
		return err
	}
	end := l.EndOffset()
	l.Reader.loadedEnd.Store(end)
	if err := l.Producers.rebuild(end); err != nil {
		return err
	}
	return l.Producers.tryTakeSnapshot(end)
}

func (r *repair) outcome() (replicastatus.DamageState, string) {
	var parts []string
	if len(r.donors) > 0 {
		parts = append(parts, "the records are copied from "+text.Plural(len(r.donors), "broker ", "brokers ")+
			text.Join(slices.Sorted(maps.Keys(r.donors)), ", "))
	}
	if r.emptied > 0 {
		parts = append(parts, fmt.Sprintf("no replica has records at %s, which are either compacted or lost", text.Count(r.emptied, "offset")))
	}
	if r.skipped > 0 {
		parts = append(parts, fmt.Sprintf("no replica had %s, so an operator has given them up", text.Count(r.skipped, "offset")))
		return replicastatus.DamageSkipped, strings.Join(parts, "; ")
	}
	if len(parts) == 0 {
		parts = append(parts, "the segment is written anew from its own batches")
	}
	return replicastatus.DamageRepaired, strings.Join(parts, "; ")
}

// noteFailure tells the operator what the repair waits for.
func (r *repair) noteFailure(err error) {
	var became []damage
	r.log.changeDamage(func(list []damage) []damage {
		became = nil
		for i := range list {
			d := &list[i]
			if !r.has(*d) {
				continue
			}
			was := d.unrepairable
			d.unrepairable = slices.ContainsFunc(r.lacking, func(o offsetRange) bool { return d.From < o.to && o.from < d.To })
			d.detail = err.Error()
			if d.unrepairable && !was {
				became = append(became, *d)
			}
		}
		return list
	})
	for _, d := range became {
		r.log.status.onDamage(r.log.describeDamage(d))
	}
}
