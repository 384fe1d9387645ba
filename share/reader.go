package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logReader looks up acquirable offsets in the log. It reads only the headers of the batches. It is not
// safe for concurrent use.
type logReader struct {
	walker  batchWalker // its cursor stays at the first record that was never delivered
	aborted abortedCache

	// These belong to one read.
	selection
	readCommitted bool
	batchSize     int64 // 0: no limit
	// excess is how many records beyond the limit may be taken to finish a batch. Without such a bound, one
	// compressed batch could put millions of records in flight.
	excess int64
}

// selection is the offsets that a reader has chosen for a fetch.
type selection struct {
	machine.Found
	records int64
}

// read chooses the batches for acquirable offsets. After an error it returns those before the error. The
// caller releases the batches. The selection is valid until the next read.
func (rd *logReader) read(log *commitlog.Log, a *machine.Acquirable, limits *acquireLimits, rules *queue.Rules) (*selection, []commitlog.Range, error) {
	rd.Ranges = rd.Ranges[:0]
	rd.GapFrom = machine.NoGap
	rd.records = 0
	rd.readCommitted = rules.ReadCommitted
	rd.batchSize, rd.excess = 0, 0
	if !a.Exact && !limits.exact {
		rd.batchSize = limits.batchSize
		rd.excess = int64(rules.MaxRecordLocks)
	}
	rd.walker.begin(log, a.LogEnd)
	err := rd.selectBatches(a, limits)
	return &rd.selection, rd.walker.finish(), err
}

// maxSelectionSteps limits the batches that one selection looks at, so that the queue learns of skipped
// ones in steps.
const maxSelectionSteps = 10_000

func (rd *logReader) selectBatches(a *machine.Acquirable, limits *acquireLimits) error {
	steps := 0
	for _, r := range a.Ranges {
		for offset := r.First; offset <= r.Last; steps++ {
			wanted := a.MaxRecords - rd.records
			if wanted <= 0 || steps == maxSelectionSteps {
				return nil
			}
			b, ok, err := rd.walker.seek(offset, wanted)
			if err != nil {
				return err
			}
			if !ok {
				rd.GapFrom = offset
				return nil
			}
			if offset < b.first { // compaction has removed these
				rd.add(Range{First: offset, Last: min(b.first-1, r.Last)}, true)
				offset = b.first
				continue
			}
			skip := b.empty
			if !skip && b.transactional && rd.readCommitted {
				if skip, err = rd.aborted.has(rd.walker.log, b); err != nil {
					return err
				}
			}
			last := min(b.last, r.Last)
			if !skip {
				if !rd.currentFits(limits) {
					return nil
				}
				rd.walker.keepCurrent()
				last = min(last, offset+wanted+rd.excess-1)
				rd.records += last - offset + 1
			}
			rd.add(Range{First: offset, Last: last}, skip)
			offset = last + 1
			if offset > a.NewFrom {
				rd.walker.setCursor(offset)
			}
		}
	}
	return nil
}

// currentFits reports whether the response has room for the walker's current batch.
func (rd *logReader) currentFits(limits *acquireLimits) bool {
	bytes, files := rd.walker.sizeWithCurrent()
	first := limits.firstBatch && rd.records == 0
	return (bytes <= limits.bytes || first) && files <= limits.files
}

// add adds a range. It extends the previous one until that has the batch size.
func (rd *logReader) add(r Range, skip bool) {
	if n := len(rd.Ranges); n > 0 {
		previous := &rd.Ranges[n-1]
		hasRoom := skip || rd.batchSize <= 0 || previous.Len() < rd.batchSize
		if previous.Skip == skip && previous.Last+1 == r.First && hasRoom {
			previous.Last = r.Last
			return
		}
	}
	rd.Ranges = append(rd.Ranges, queue.LogRange{Range: r, Skip: skip})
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
