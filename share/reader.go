package share

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logReader looks up acquirable offsets in the log. It reads only the headers of the batches, unless the
// group needs keys, timestamps or trimmed batches. It is not safe for concurrent use.
type logReader struct {
	walker    batchWalker // its cursor stays at the first record that was never delivered
	decoder   batchDecoder
	keyCursor commitlog.Cursor // at the first record whose key was not read

	// These belong to one read.
	selection
	batchSize int64 // 0: no limit
	// excess is how many records beyond the limit may be taken to finish a batch. Without such a bound, one
	// compressed batch could put millions of records in flight.
	excess        int64
	expiredBefore int64 // in ms since 1970; 0 without a TTL
	expired       int64 // records
	jobQueue      bool
	trim          trimmer
}

// selection is the offsets that a reader has chosen for a fetch.
type selection struct {
	machine.Found
	records int64
}

// read chooses the batches for acquirable offsets. After an error it returns those before the error. The
// caller releases the batches. The selection is valid until the next read.
func (rd *logReader) read(log *commitlog.Log, a *machine.Acquirable, limits *acquireLimits, rules *queue.Rules) (*selection, []Part, error) {
	rd.Ranges = rd.Ranges[:0]
	rd.GapFrom = machine.NoGap
	rd.records = 0
	rd.batchSize, rd.excess = 0, 0
	if !a.Exact && !limits.exact {
		rd.batchSize = limits.batchSize
		rd.excess = int64(rules.MaxRecordLocks)
	}
	rd.expiredBefore, rd.expired = 0, 0
	if rules.MessageTTL > 0 {
		rd.expiredBefore = time.Now().UnixMilli() - rules.MessageTTL.Milliseconds()
	}
	rd.jobQueue = rules.IsJobQueue()
	rd.trim.room, rd.trim.files = maxTrimmedLater, limits.files
	if limits.firstBatch {
		rd.trim.room = maxTrimmed
	}
	rd.decoder.start = a.Start
	rd.walker.begin(log, a.LogEnd, rules.ReadCommitted)
	err := rd.selectBatches(a, limits)
	rd.keepTaken()
	rd.decoder.finish()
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
			if wanted <= 0 || steps == maxSelectionSteps || rd.expired >= maxExpired {
				return nil
			}
			b, ok, err := rd.seek(offset, wanted)
			if err != nil {
				return err
			}
			if !ok {
				rd.GapFrom = offset
				return nil
			}
			if offset < b.first { // compaction has removed these
				rd.add(queue.LogRange{Range: Range{First: offset, Last: min(b.first-1, r.Last)}, Skip: true})
				offset = b.first
				continue
			}
			found := queue.LogRange{Range: Range{First: offset, Last: min(b.last, r.Last)}}
			if found.Skip, err = rd.skips(&b); err != nil {
				return err
			}
			if limits.onlyExpired && !found.Skip && !rd.isExpired(b.maxTimestamp) { // this saves decoding the batch
				return nil
			}
			if !found.Skip && rd.expiredBefore > 0 {
				if err := rd.applyTTL(&found, wanted+rd.excess); err != nil {
					return err
				}
			}
			if found.Expired {
				rd.expired += found.Len()
			} else if !found.Skip {
				found.Last = min(found.Last, offset+wanted+rd.excess-1)
				if limits.onlyExpired || !rd.take(found.Range, limits) {
					return nil
				}
			}
			rd.add(found)
			offset = found.Last + 1
			if offset > a.NewFrom {
				rd.walker.setCursor(offset)
			}
		}
	}
	return nil
}

func (rd *logReader) seek(offset, wanted int64) (b batch, ok bool, err error) {
	if rd.jobQueue {
		return rd.seekNear(offset, wanted)
	}
	return rd.walker.seek(offset, wanted)
}

// skips reports whether a batch has nothing to deliver.
func (rd *logReader) skips(b *batch) (bool, error) {
	if !b.empty && b.transactional && rd.walker.readCommitted {
		return rd.walker.aborted.has(rd.walker.log, *b)
	}
	return b.empty, nil
}

// take puts records of the current batch into the response, if that has room.
func (rd *logReader) take(r Range, limits *acquireLimits) bool {
	w := &rd.walker
	if rd.jobQueue && w.current.pos-w.to >= minSaving {
		w.split() // leaves out the skipped batches
	}
	if !rd.currentFits(limits) && len(rd.trim.taken) == 0 {
		return false
	}
	if rd.jobQueue {
		rd.trim.taken = append(rd.trim.taken, r)
	} else {
		w.keepCurrent()
	}
	rd.records += r.Len()
	return true
}

// currentFits reports whether the response has room for the walker's current batch.
func (rd *logReader) currentFits(limits *acquireLimits) bool {
	bytes, files := rd.walker.sizeWithCurrent()
	first := limits.firstBatch && rd.records == 0
	return (bytes <= limits.bytes || first) && files <= limits.files
}

// add adds a range. It extends the previous one until that has the batch size.
func (rd *logReader) add(r queue.LogRange) {
	if n := len(rd.Ranges); n > 0 {
		previous := &rd.Ranges[n-1]
		hasRoom := r.Skip || r.Expired || rd.batchSize <= 0 || previous.Len() < rd.batchSize
		if previous.Skip == r.Skip && previous.Expired == r.Expired && previous.Last+1 == r.First && hasRoom {
			previous.Last = r.Last
			return
		}
	}
	rd.Ranges = append(rd.Ranges, r)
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
