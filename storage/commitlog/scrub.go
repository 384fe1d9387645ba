package commitlog

import (
	"errors"
	"io"
)

// Checker searches a log for damage, and corrects a list of leader epochs that contradicts the batches.
type Checker struct {
	*core
	metadata *Metadata
}

// Checker returns the log's checker. It is no field of Log, because every log would then take more memory.
func (l *Log) Checker() Checker { return Checker{core: &l.core, metadata: &l.Metadata} }

// ScrubStep is the result of Checker.Scrub.
type ScrubStep struct {
	Next  int64 // the offset at which the next step begins
	Bytes int64 // how many bytes were read
	Done  bool  // the step has reached the end of the log
}

// Scrub checks about maxBytes of the log from an offset on, with their index entries. It reads the batches from the disk, and leaves
// the page cache as it is. Damage is no error: the log reports it. Errors wrap kerr.KafkaStorageError.
func (c Checker) Scrub(from int64, maxBytes int) (step ScrubStep, err error) {
	if from <= c.segments.list()[0].base && c.offsets.end.Load() > 0 {
		if err := c.metadata.scrubEpochsFile(); err != nil {
			return ScrubStep{Next: from}, c.status.storageError("scrubbing", err)
		}
	}
	err = c.segments.retryIfReplaced(func(list []*segment) (err error) {
		step = ScrubStep{Next: max(from, list[0].base)}
		if step.Next < c.offsets.end.Load() {
			step, err = c.scrubSegment(segmentsFrom(list, step.Next)[0], step.Next, int64(maxBytes))
		}
		return err
	})
	if err != nil {
		return ScrubStep{Next: from}, c.status.storageError("scrubbing", err)
	}
	step.Done = step.Next >= c.offsets.end.Load()
	return step, nil
}

func (c Checker) scrubSegment(s *segment, from, maxBytes int64) (ScrubStep, error) {
	view, err := c.openUncachedView(s)
	if err != nil {
		return ScrubStep{}, err
	}
	defer view.close()
	defer s.file.dir.cache.closeIfIdle(s.closedIndexFiles())
	step := ScrubStep{Next: view.limit}
	err = view.scrub(from, view.limit, func(next, bytes int64) bool {
		step.Bytes += bytes
		if step.Bytes < maxBytes {
			return true
		}
		step.Next = next
		return false
	})
	return step, err
}

// scrub checks the offsets [from, upTo), and reports what it finds. At the beginning and the end of the segment, it also checks what
// concerns the whole segment. After each piece it calls goOn with the next offset and the piece's size. It ends if goOn returns false.
func (v *view) scrub(from, upTo int64, goOn func(next, bytes int64) bool) error {
	if from <= v.segment.base {
		if err := v.reportIfAny(v.checkIndexOrder()); err != nil {
			return err
		}
	}
	batches, err := v.verifyAt(from)
	if err != nil {
		return err
	}
	defer batches.release()
	indexes := indexCheck{view: v, checkedOffsets: max(from-v.segment.base, 0)}
	for upTo >= v.limit || batches.offset < upTo {
		p, err := batches.nextFrom(from)
		if errors.Is(err, io.EOF) {
			return v.reportIfAny(v.checkMaxTimestamp())
		}
		if err != nil {
			return err
		}
		v.segment.noteTransactional(p)
		if err := v.reportIfAny(p.damage, nil); err != nil {
			return err
		}
		if err := v.reportIfAny(indexes.add(p)); err != nil {
			return err
		}
		if !goOn(batches.offset, p.size) && batches.offset < v.limit {
			break
		}
	}
	return nil
}

// reportIfAny takes the result of a check, for a caller that goes on after damage.
func (v *view) reportIfAny(d *damage, err error) error {
	if d == nil || err != nil {
		return err
	}
	if err := v.report(d); !errors.Is(err, ErrDamaged) {
		return err
	}
	return nil
}
