package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logReader looks up acquirable offsets in the log. It reads only the headers of the batches. It is not
// safe for concurrent use.
type logReader struct {
	cursor  commitlog.Cursor // at the first record that was never delivered
	aborted abortedCache
	ranges  []queue.LogRange // scratch
}

// selection is the batches that a reader has chosen for a fetch.
type selection struct {
	machine.Found                   // valid until the next read
	batches       []commitlog.Range // the caller releases them
	records       int64
}

// read chooses the batches for acquirable offsets. After an error it returns those before the error.
func (r *logReader) read(log *commitlog.Log, a *machine.Acquirable, limits acquireLimits, rules *queue.Rules) (selection, error) {
	s := selector{walker: batchWalker{log: log, upTo: a.LogEnd, cursor: r.cursor}, limits: limits}
	s.Found = machine.Found{Ranges: r.ranges[:0], GapFrom: machine.NoGap}
	if a.Exact || limits.exact {
		s.limits.batchSize = 0
	} else {
		s.excess = int64(rules.MaxRecordLocks)
	}
	if rules.ReadCommitted {
		s.aborted = &r.aborted
	}
	err := s.run(a)
	s.batches = s.walker.finish()
	r.ranges = s.Ranges
	r.cursor = s.walker.cursor
	return s.selection, err
}

// selector makes one selection.
type selector struct {
	selection
	walker  batchWalker
	limits  acquireLimits
	aborted *abortedCache // nil unless the group reads only committed records
	// excess is how many records beyond the limit may be taken to finish a batch. Without such a bound, one
	// compressed batch could put millions of records in flight.
	excess int64
}

// maxSelectionSteps limits the batches that one selection looks at, so that the queue learns of skipped
// ones in steps.
const maxSelectionSteps = 10_000

func (s *selector) run(a *machine.Acquirable) error {
	steps := 0
	for _, r := range a.Ranges {
		for offset := r.First; offset <= r.Last; steps++ {
			wanted := a.MaxRecords - s.records
			if wanted <= 0 || steps == maxSelectionSteps {
				return nil
			}
			b, ok, err := s.walker.seek(offset, wanted)
			if err != nil {
				return err
			}
			if !ok {
				s.GapFrom = offset
				return nil
			}
			if offset < b.first { // compaction has removed these
				s.add(Range{First: offset, Last: min(b.first-1, r.Last)}, true)
				offset = b.first
				continue
			}
			skip := b.empty
			if !skip && b.transactional && s.aborted != nil {
				if skip, err = s.aborted.has(s.walker.log, b); err != nil {
					return err
				}
			}
			last := min(b.last, r.Last)
			if !skip {
				if !s.currentFits() {
					return nil
				}
				s.walker.keepCurrent()
				last = min(last, offset+wanted+s.excess-1)
				s.records += last - offset + 1
			}
			s.add(Range{First: offset, Last: last}, skip)
			offset = last + 1
			if offset > a.NewFrom {
				s.walker.setCursor(offset)
			}
		}
	}
	return nil
}

// currentFits reports whether the response has room for the walker's current batch.
func (s *selector) currentFits() bool {
	bytes, files := s.walker.sizeWithCurrent()
	first := s.limits.firstBatch && s.records == 0
	return (bytes <= s.limits.bytes || first) && files <= s.limits.files
}

// add adds a range. It extends the previous one until that has the batch size.
func (s *selector) add(r Range, skip bool) {
	if n := len(s.Ranges); n > 0 {
		previous := &s.Ranges[n-1]
		hasRoom := skip || s.limits.batchSize <= 0 || previous.Len() < s.limits.batchSize
		if previous.Skip == skip && previous.Last+1 == r.First && hasRoom {
			previous.Last = r.Last
			return
		}
	}
	s.Ranges = append(s.Ranges, queue.LogRange{Range: r, Skip: skip})
}

// abortedCache has the aborted transactions of a range of offsets below the last stable offset. They never
// change.
type abortedCache struct {
	from, upTo int64
	list       []commitlog.AbortedTxn
}

// abortedAhead is the number of offsets for which one look-up finds the aborted transactions.
const abortedAhead = 2048

// has reports whether a batch below the last stable offset belongs to an aborted transaction.
func (c *abortedCache) has(log *commitlog.Log, b batch) (bool, error) {
	if b.first < c.from || b.first >= c.upTo {
		upTo := min(b.first+abortedAhead, log.LastStableOffset())
		list, err := log.Reader.AbortedTransactions(b.first, upTo)
		if err != nil {
			return false, err
		}
		*c = abortedCache{b.first, upTo, list}
	}
	for _, t := range c.list {
		if t.ProducerID == b.producerID && t.FirstOffset <= b.first && b.first <= t.LastOffset {
			return true, nil
		}
	}
	return false, nil
}
