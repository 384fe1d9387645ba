package share

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file acquires records for a fetch from one share-partition. An attempt has three stages:
//
//  1. beginAcquire asks the share-partition's state machine which offsets are available. The answer is a "lookup".
//  2. The logReader reads what the log has at these offsets: records to deliver, expired records, or gaps.
//  3. endAcquire passes that to the state machine, which locks the records for the member.
//
// If the lease has expired, beginAcquire requests a renewal, and returns no offsets.

// finder finds in the log what the state machine of a share-partition asks for: records to acquire, their keys, and the records that
// have expired or were removed.
type finder struct {
	*source
	events *partition // takes the events of events_records.go
	memory *memory

	// mu admits one lookup at a time. Acknowledgements do not take it, so they never wait for a read of the log.
	mu           sync.Mutex
	rangeBuffer  []queue.Range // a buffer that each acquisition reuses
	reader       logReader
	downloadWait downloadWait // whether a read waits for tiered storage
}

// recordFilter says which of the available records a fetch accepts.
type recordFilter int8

const (
	// anyRecord takes all records within the delivery limit.
	anyRecord recordFilter = iota
	// skipLastDeliveries leaves out the records that have only one delivery left. Such a record may crash its consumer, so it is
	// sent alone.
	skipLastDeliveries
	// onlyExtraDelivery takes a single record for its extra delivery.
	onlyExtraDelivery
)

// acquireLimits say what a fetch may still take from a share-partition.
type acquireLimits struct {
	records, bytes   int64
	files            int   // the number of file ranges that the response may still get
	responseIsEmpty  bool  // the response has no batch yet, so the first one may exceed bytes
	exact            bool  // records is a hard limit, also in the middle of a batch
	batchSize        int64 // see Limits.BatchSize; 0 means no limit
	filter           recordFilter
	findsExpiredOnly bool // the read serves no fetch: it only looks for expired records, and stops at a deliverable one
}

// acquisition is what a fetch has got from one share-partition.
type acquisition struct {
	// The outcome of the last attempt.
	Result
	recordCount    int64
	isLastDelivery bool // the result is one record in its last delivery

	// Why beginAcquire has held records back.
	withheld          bool // the filter has left out a last delivery or an extra delivery
	renewsLease       bool // beginAcquire has requested a renewal of the lease
	awaitsCoordinator bool // deliveries were waiting for a response of the share coordinator

	needsStep bool // the share-partition has changed, so partition.step must start the work that is now due
}

func (f *finder) acquire(s *session, limits *acquireLimits, got *acquisition) {
	got.PartitionID = f.id()
	f.mu.Lock()
	nextChangeNumber := f.downloadWait.beforeRead() // the read may start a download from tiered storage, whose end must not be missed
	for {
		again, err := f.acquireOnce(s, limits, got)
		got.Err = err
		if !again {
			break
		}
		got.needsStep = true
	}
	awaitsDownload := f.downloadWait.afterRead(nextChangeNumber, got.Err)
	if awaitsDownload {
		got.Err = nil // the records must first come from tiered storage, and the fetch waits as if there were none
	}
	f.mu.Unlock()
	if got.needsStep {
		f.events.step()
	}
	if len(got.Deliveries) > 0 {
		f.leadership.Partition().CountSent(got.Bytes(), replica.Consumer)
	}
}

// acquireOnce asks the state machine for offsets, looks them up in the log, and acquires the records that are there.
// again is true if it has got no records, but another attempt may get some.
func (f *finder) acquireOnce(s *session, limits *acquireLimits, got *acquisition) (again bool, err error) {
	if s.closed.Load() {
		return false, f.events.closeErr() // nil, unless the share-partition has closed too
	}
	queueLimits := queue.Limits{
		MaxRecords:     limits.records,
		NoLastDelivery: limits.filter == skipLastDeliveries,
		Extra:          limits.filter == onlyExtraDelivery,
	}
	lookup, rules, err := f.events.beginAcquire(queueLimits, f.rangeBuffer[:0], got)
	got.needsStep = got.needsStep || lookup.NeedsStep // also after an error
	if err != nil {
		return false, err
	}
	got.withheld = got.withheld || lookup.Withheld
	got.renewsLease = got.renewsLease || lookup.RenewsLease
	switch {
	case lookup.NeedsKeys: // an ordered queue must know the keys before it can choose
		if err := f.addKeys(&lookup, rules); err != nil {
			return false, err
		}
		return true, nil // the next attempt can choose
	case lookup.RenewsLease: // this attempt has sent the request for a renewal
		return true, nil // a coordinator on this broker may have responded already; if not, the next attempt gets no offsets
	case len(lookup.Ranges) == 0:
		return false, nil
	}
	f.rangeBuffer = lookup.Ranges // keeps the memory for the next acquisition
	return f.readAndLock(s, &lookup, limits, rules, got)
}

// readAndLock looks up the offsets of lookup in the log, and locks the records that are there for the session. Its results are those of
// acquireOnce.
func (f *finder) readAndLock(
	s *session, lookup *machine.Lookup, limits *acquireLimits, rules *queue.Rules, got *acquisition,
) (again bool, err error) {
	log, err := f.leadership.Log()
	if err != nil {
		return false, err
	}
	selected, batches, err := f.reader.read(log, lookup, limits, rules)
	found := &selected.Found
	madeProgress := len(found.Ranges) > 0 // also true if there were only gaps or expired records
	hasRecords := selected.recordCount > 0
	if madeProgress && errors.Is(err, replica.ErrNotLoaded) {
		// The read has found some offsets, and has then stopped at records that must still be downloaded from tiered storage. Use
		// the found offsets now. They may come from an earlier download, which may soon be dropped from memory.
		err = nil
	}
	if err != nil && !hasRecords { // with records, the error is left to the next fetch
		if errors.Is(err, kerr.OffsetOutOfRange) && log.StartOffset() > lookup.Ranges[0].First {
			return true, nil // retention has just deleted the records
		}
		return false, err
	}
	// The read may have found records that cannot be delivered, such as expired ones. In an ordered queue, findSuccessors adds
	// their successors that cannot be delivered either, so that they are all finished at once.
	f.findSuccessors(log, lookup, found, rules)

	got.Deliveries = f.events.endAcquire(s, lookup, found)
	got.Records = batches
	if len(got.Deliveries) == 0 {
		got.Release()
		got.Records = nil
		return len(found.Ranges) > 0, nil // the offsets had nothing to deliver, but later ones may
	}
	got.recordCount = selected.recordCount
	got.isLastDelivery = lookup.LastDelivery
	got.needsStep = true
	return false, nil
}
