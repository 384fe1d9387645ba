package share

import (
	"errors"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logReader acquires records of a share-partition: it matches the queue's offer with the batches in the
// log. It reads only their headers.
type logReader struct {
	p *partition

	// mu lets one fetch at a time acquire. Acknowledgements do not wait for it, and so not for the disk.
	mu      sync.Mutex
	cursor  commitlog.Cursor // at the first record that was never delivered
	aborted abortedCache
	ranges  []queue.Range    // scratch
	picks   []queue.LogRange // scratch
}

// acquire acquires records for a fetch, and puts them into r.
func (rd *logReader) acquire(f *fetch, noLastAttempt bool, r *Result) error {
	rd.mu.Lock()
	changed := false
	var err error
	for again := true; again && err == nil && len(r.Deliveries) == 0; {
		again, err = rd.acquireOnce(f, noLastAttempt, r)
		changed = changed || again
	}
	rd.mu.Unlock()
	if changed {
		rd.p.proceed()
	}
	if len(r.Deliveries) > 0 {
		rd.p.leadership.Partition().CountSent(r.Bytes(), replica.Consumer)
	}
	return err
}

// acquireOnce takes one offer. It reports whether anything has changed: if there are no deliveries then,
// the next offer may have some.
func (rd *logReader) acquireOnce(f *fetch, noLastAttempt bool, r *Result) (changed bool, err error) {
	p, rules := rd.p, rd.p.rules()
	p.mu.Lock()
	limit, upTo, err := p.offerable(rules)
	if err != nil || limit == 0 || f.session.closed.Load() {
		p.mu.Unlock()
		return false, err
	}
	q := p.q
	demand := queue.Limits{MaxRecords: int64(f.limits.MaxRecords) - f.records, UpTo: limit, NoLastAttempt: noLastAttempt}
	offer, end, unstored := q.Acquirable(demand, rules, rd.ranges[:0]), q.End(), q.NeedsWrite() && !q.Writing() && p.writeAfter == 0
	unconfirmed := p.confirmed.Expired(p.m.now())
	p.mu.Unlock()
	rd.ranges = offer.Ranges
	f.withheld = f.withheld || offer.Withheld
	if len(offer.Ranges) == 0 {
		if unstored { // the queue has followed the log start
			go p.proceed()
		}
		return false, nil
	}

	if unconfirmed {
		f.confirming = true
		p.check(true)
		return true, nil // a coordinator on this broker may have responded already
	}
	log, err := p.leadership.Log()
	if err != nil {
		return false, err
	}
	s := selection{
		batches: batchWalker{log: log, upTo: upTo, cursor: rd.cursor}, offer: &offer, newFrom: end, picks: rd.picks[:0],
		maxBytes: int64(f.limits.MaxBytes) - f.bytes, minOne: f.bytes == 0, maxFiles: maxOpenFiles - f.files,
	}
	if !offer.Exact && !f.limits.Exact {
		s.excess, s.batchSize = int64(rules.MaxRecordLocks), int64(f.limits.BatchSize)
	}
	if rules.ReadCommitted {
		s.aborted = &rd.aborted
	}
	err = s.run()
	r.Records, rd.picks, rd.cursor = s.batches.finish(), s.picks, s.batches.cursor
	if err != nil && s.records == 0 { // else the next fetch gets the error
		if errors.Is(err, kerr.OffsetOutOfRange) && log.StartOffset() > offer.Ranges[0].First {
			return true, nil // retention has just deleted the records
		}
		return false, err
	}

	p.mu.Lock()
	if s.hole >= 0 {
		p.hole = hole{s.hole, upTo}
	}
	if p.q == q && !f.session.closed.Load() { // a session that has ended has released its records already
		r.Deliveries = q.Acquire(f.session.holder, s.picks, rules, p.m.now())
	}
	p.mu.Unlock()
	if len(r.Deliveries) == 0 {
		r.Release()
		r.Records = nil
		return len(s.picks) > 0, nil
	}
	f.records, f.bytes, f.files = f.records+s.records, f.bytes+int64(r.Bytes()), f.files+len(r.Records)
	f.full = offer.LastAttempt || f.records >= int64(f.limits.MaxRecords) || f.bytes >= int64(f.limits.MaxBytes) || f.files >= maxOpenFiles
	if offer.LastAttempt {
		f.session.lastAttempt.Store(p)
	}
	return true, nil
}

// bytesAhead estimates how many bytes a fetch could get. After an error it returns enough, so that the
// fetch reports the error.
func (rd *logReader) bytesAhead(enough int64) int64 {
	p, rules := rd.p, rd.p.rules()
	p.mu.Lock()
	limit, upTo, err := p.offerable(rules)
	from, ok := int64(0), false
	if limit > 0 {
		from, ok = p.q.NextFetchOffset(limit, rules)
	}
	p.mu.Unlock()
	if err == nil && !ok {
		return 0
	}
	log, logErr := p.leadership.Log()
	if err != nil || logErr != nil {
		return enough
	}
	r, err := log.Reader.Read(from, math.MaxInt32, upTo, true)
	defer r.Release()
	if err != nil || p.leadership.Partition().Continues(r, upTo) {
		return enough
	}
	return int64(r.Len)
}

// selection chooses the batches for an offer.
type selection struct {
	batches batchWalker
	offer   *queue.Acquirable
	newFrom int64         // records from here on were never delivered
	aborted *abortedCache // nil unless the group reads only committed records
	// excess is how many records more than offered may be taken to finish a batch. Without a limit, one
	// compressed batch could put millions of records in flight.
	excess    int64
	batchSize int64 // 0: no limit
	maxBytes  int64
	minOne    bool // the first batch may exceed maxBytes
	maxFiles  int

	picks   []queue.LogRange
	records int64
	hole    int64 // the offset from which on the log has no whole batch, or −1
}

// maxBatchesPerOffer limits the batches that one selection looks at, so that the queue learns of skipped
// ones in steps.
const maxBatchesPerOffer = 10_000

func (s *selection) run() error {
	s.hole = -1
	steps := 0
	for _, r := range s.offer.Ranges {
		for offset := r.First; offset <= r.Last; steps++ {
			if s.records >= s.offer.MaxRecords || steps == maxBatchesPerOffer {
				return nil
			}
			b, ok, err := s.batches.seek(offset, s.offer.MaxRecords-s.records)
			if err != nil {
				return err
			}
			if !ok {
				s.hole = offset
				return nil
			}
			if offset < b.first { // compaction has removed these
				s.pick(Range{First: offset, Last: min(b.first-1, r.Last)}, true)
				offset = b.first
				continue
			}
			skip := b.empty
			if !skip && b.transactional && s.aborted != nil {
				if skip, err = s.aborted.has(s.batches.log, b); err != nil {
					return err
				}
			}
			last := min(b.last, r.Last)
			if !skip {
				bytes, files := s.batches.sizeWithCurrent()
				if bytes > s.maxBytes && (s.records > 0 || !s.minOne) || files > s.maxFiles {
					return nil
				}
				s.batches.keepCurrent()
				last = min(last, offset+s.offer.MaxRecords-s.records+s.excess-1)
				s.records += last - offset + 1
			}
			s.pick(Range{First: offset, Last: last}, skip)
			if offset = last + 1; offset > s.newFrom {
				s.batches.setCursor(offset)
			}
		}
	}
	return nil
}

// pick adds a range. It extends the previous one until that has the batch size.
func (s *selection) pick(r Range, skip bool) {
	if n := len(s.picks); n > 0 {
		if p := &s.picks[n-1]; p.Skip == skip && p.Last+1 == r.First && (skip || s.batchSize <= 0 || p.Len() < s.batchSize) {
			p.Last = r.Last
			return
		}
	}
	s.picks = append(s.picks, queue.LogRange{Range: r, Skip: skip})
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
