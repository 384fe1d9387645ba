package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logReader looks up offsets in the log. The state machine of a share-partition knows which offsets a fetch may acquire
// (machine.Lookup), but not what the log has there.
//
// The reader divides these offsets into runs. It skips gaps, control batches and aborted records. It also collects the batches for the
// response.
//
// It reads only the headers of the batches, unless the group needs keys, timestamps or parts of batches, or a batch has gaps. It is
// not safe for concurrent use.
type logReader struct {
	scanner   batchScanner // moves through the log's batches, and keeps those for the response
	decoder   batchDecoder
	keyCursor commitlog.Cursor // the file position at which readKeys (reader_keys.go) continues

	// These fields belong to one read.
	selected  selection
	rangeSize int64 // the client's preferred number of records in one acquired range; 0 means no limit
	// maxExcess is how many records a fetch is allowed to take beyond its limit, to finish a batch. Without such a bound, one
	// compressed batch could put millions of records in flight.
	maxExcess     int64
	expiredBefore int64   // records with an earlier timestamp have expired; in ms since 1970, or 0 without a TTL
	maxExpired    int64   // limits expiredCount
	expiredCount  int64   // the number of expired records that the read has found
	isJobQueue    bool    // the offsets of a job queue are often scattered
	trim          trimmer // cuts the batches of a job queue down to the records that the fetch takes
}

// selection lists the runs that a read has found, deliverable or not.
type selection struct {
	machine.Found       // its Ranges are the runs that the read has found
	recordCount   int64 // the number of records to deliver
}

// reset empties the selection, and keeps the memory of Ranges.
func (s *selection) reset() {
	*s = selection{Found: machine.Found{Ranges: s.Ranges[:0], GapFrom: machine.NoGap}}
}

// read looks up lookup.Ranges in the log. It returns what it has found there, and the batches for the response. After an error it
// returns what it has found before the error. The caller releases the batches. The selection is valid until the next read.
func (rd *logReader) read(
	log *commitlog.Log, lookup *machine.Lookup, limits *acquireLimits, rules *queue.Rules,
) (*selection, []Part, error) {
	rd.selected.reset()
	rd.begin(log, lookup, rules)
	rd.setLimits(lookup, limits, rules)
	err := rd.selectRuns(lookup, limits)
	rd.keepCurrentIfTaken() // in a job queue, the last batch is not in the response yet
	batches := rd.finish()
	return &rd.selected, batches, err
}

// readExpired is a read without a fetch, which lets records expire while no member fetches. It finds the expired and skipped runs
// at the beginning of lookup.Ranges, and ends at the first deliverable record. An error of the disk is left to the next fetch.
func (rd *logReader) readExpired(log *commitlog.Log, lookup *machine.Lookup, rules *queue.Rules) *machine.Found {
	selected, _, _ := rd.read(log, lookup, &acquireLimits{findsExpiredOnly: true}, rules) // such a read keeps no batches
	return &selected.Found
}

// setLimits sets the fields that limit one read.
func (rd *logReader) setLimits(lookup *machine.Lookup, limits *acquireLimits, rules *queue.Rules) {
	rd.rangeSize = 0
	rd.maxExcess = 0
	// A fetch may exceed its number of records to finish a batch, unless the state machine or the fetch asks for an exact limit.
	mayFinishBatch := !lookup.Exact && !limits.exact
	if mayFinishBatch {
		rd.rangeSize = limits.batchSize
		rd.maxExcess = int64(rules.MaxRecordLocks)
	}
	if limits.findsExpiredOnly {
		rd.maxExpired = lookup.MaxRecords
	}
	rd.isJobQueue = rules.IsJobQueue()
	rd.trim.maxParts = limits.files // each part can keep a file open until the response is sent
	if limits.responseIsEmpty {
		rd.trim.bytesLeft = firstPartitionTrimBudget
	} else {
		rd.trim.bytesLeft = otherPartitionTrimBudget
	}
}

// begin starts a scan of the log.
func (rd *logReader) begin(log *commitlog.Log, lookup *machine.Lookup, rules *queue.Rules) {
	rd.expiredBefore = expiryTime(rules)
	rd.expiredCount = 0
	rd.maxExpired = maxExpired
	rd.decoder.start = lookup.Start
	rd.scanner.begin(log, lookup.LogEnd, rules.ReadCommitted)
}

// finish ends a scan, and returns the batches that it has kept.
func (rd *logReader) finish() []Part {
	rd.decoder.finish()
	return rd.scanner.finish()
}

// maxRunsPerRead limits the runs that one read looks at. A long range without deliverable records thus takes several reads.
const maxRunsPerRead = 10_000

// selectRuns goes through lookup.Ranges, run by run, until the fetch has enough records or the response is full.
func (rd *logReader) selectRuns(lookup *machine.Lookup, limits *acquireLimits) error {
	runCount := 0
	for _, rest := range lookup.Ranges {
		insideBatch := false // the previous run has ended in the middle of a batch
		for rest.First <= rest.Last {
			wanted := lookup.MaxRecords - rd.selected.recordCount // negative if the fetch has exceeded its limit
			excess := -wanted
			continuesBatch := insideBatch && excess < rd.maxExcess
			if wanted <= 0 && !continuesBatch {
				return nil
			}
			if runCount == maxRunsPerRead || rd.expiredCount >= rd.maxExpired {
				return nil
			}
			run, ok, err := rd.selectFirstRun(rest, wanted, limits)
			if err != nil || !ok {
				return err
			}
			runCount++
			rest.First = run.Last + 1
			insideBatch = rest.First <= rd.scanner.current.last
			if run.Last >= lookup.NewFrom { // the read has reached the records that were never delivered
				rd.savePosition(rest.First)
			}
		}
	}
	return nil
}

// selectFirstRun adds the run that begins at r.First to the selection. wanted is the number of records that the fetch still
// needs. ok is false if the read must end before this run.
func (rd *logReader) selectFirstRun(r Range, wanted int64, limits *acquireLimits) (run queue.LogRange, ok bool, err error) {
	b, hasBatch, err := rd.seek(r.First, wanted)
	if err != nil {
		return run, false, err
	}
	if !hasBatch {
		rd.selected.GapFrom = r.First // no whole batch follows, so fetches stop here until the log grows
		return run, false, nil
	}
	// readExpired ends at the first deliverable record. If the header already shows one, the batch need not be decoded.
	if limits.findsExpiredOnly && rd.hasUnexpiredRecord(&b, r.First) {
		return run, false, nil
	}
	run, err = rd.firstRun(r, wanted+rd.maxExcess)
	if err != nil {
		return run, false, err
	}
	switch {
	case run.Expired:
		rd.expiredCount += run.Len()
	case run.Skip: // the response needs nothing for these offsets
	case limits.findsExpiredOnly:
		return run, false, nil
	default:
		fitsResponse := rd.take(run.Range, limits) // if it fits, this raises selected.recordCount
		if !fitsResponse {
			return run, false, nil
		}
	}
	rd.add(run)
	return run, true, nil
}

// savePosition remembers where an offset is in the log's file, so that the next read from there needs no search.
func (rd *logReader) savePosition(offset int64) {
	isInGap := offset < rd.scanner.current.first // the scanner knows no position for such an offset
	if !isInGap {
		rd.scanner.setCursor(offset)
	}
}

// hasUnexpiredRecord reports whether offset is in b, and b has a record that can be delivered because it has not expired.
func (rd *logReader) hasUnexpiredRecord(b *batch, offset int64) bool {
	if offset < b.first || rd.isExpired(b.maxTimestamp) {
		return false
	}
	skip, err := rd.skips(b)
	if err != nil {
		return false // unknown, so the caller goes on to examine the batch
	}
	return !skip
}

// add adds a range to the selection. It extends the previous range if that is of the same kind and shorter than rangeSize.
func (rd *logReader) add(r queue.LogRange) {
	if n := len(rd.selected.Ranges); n > 0 {
		previous := &rd.selected.Ranges[n-1]
		hasRoom := r.Skip || r.Expired || rd.rangeSize <= 0 || previous.Len() < rd.rangeSize
		sameKind := previous.Skip == r.Skip && previous.Expired == r.Expired
		if sameKind && previous.Last+1 == r.First && hasRoom {
			previous.Last = r.Last
			return
		}
	}
	rd.selected.Ranges = append(rd.selected.Ranges, r)
}
