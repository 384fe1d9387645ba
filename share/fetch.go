package share

import (
	"time"
)

// maxOpenFiles limits the pieces of log files in one response. Each keeps its file open until the response is sent.
const maxOpenFiles = 64

// fetch acquires the records for a ShareFetch request. Its Call runs prepare once, and then attempt until the fetch is over. Between
// two attempts, the fetch waits (fetch_wait.go). One goroutine at a time uses it.
type fetch struct {
	call     *Call
	session  *session // nil unless wantsRecords
	limits   Limits
	began    time.Duration
	parts    []*partition // the share-partitions, in the order in which the fetch tries them
	prefetch *prefetch    // nil unless the group is a job queue

	// The response so far.
	results         []Result
	firstDeliveries []partitionDelivery // the first acquired offsets of each result; they help to find records that stop members
	records, bytes  int64
	files           int  // the number of pieces of log files
	isFull          bool // it takes no more records
	mustRespond     bool // it must be sent now: it has records or a new error

	// These fields steer the wait.
	withheld     bool // the latest attempt has left out records, such as one that must be sent alone; the wait is then short
	renewsLease  bool // a lease must be renewed first
	isRegistered bool // register has been called
}

// wantsRecords reports whether the call is a ShareFetch request that was accepted, keeps its session open, and has limits that allow
// a record. It is false before prepare.
func (f *fetch) wantsRecords() bool { return f.session != nil }

// prepare finds the share-partitions of the session. With listsAll, the response lists each of them, also those without
// records or an error. The caller holds the session's lock.
func (f *fetch) prepare(s *session, listsAll bool, rights *rights) {
	if f.limits.MaxRecords <= 0 || f.limits.MaxBytes <= 0 {
		return
	}
	f.session = s
	f.parts = make([]*partition, 0, len(s.entries))
	s.rotation++ // each fetch begins with another partition, so that none is starved
	for i := range s.entries {
		e := s.entries[(s.rotation+i)%len(s.entries)]
		if e.forgotten { // the client has removed the partition from its session
			continue
		}
		p, err := s.resolve(e, rights)
		if err == nil {
			f.parts = append(f.parts, p)
		}
		// A partition that had an error in the last response (e.failed) is listed even without one, to show that the error is over.
		if err != nil || listsAll || e.failed {
			f.results = append(f.results, Result{PartitionID: e.id, Err: err})
		}
		// Only a new error ends the wait. Otherwise the client would fetch again and again without a pause.
		if err != nil && !e.failed {
			f.mustRespond = true
		}
		e.failed = err != nil
	}
}

// reportTopics passes the topics of a prepared fetch to Request.ReadObserver, which records the topics that each client uses.
// f.prepare has checked that the client is allowed to read them.
func (f *fetch) reportTopics(req *Request) {
	if req.ReadObserver == nil {
		return
	}
	previousTopic := ""
	for _, p := range f.parts {
		if p.name.Topic != previousTopic {
			req.ReadObserver.NoteRead(p.name.Topic)
			previousTopic = p.name.Topic
		}
	}
}

// attempt acquires the available records, and reports whether the fetch is over. isFinal is true if the fetch cannot wait any
// longer. Such an attempt acquires records even if there are fewer than MinBytes.
func (f *fetch) attempt(isFinal bool) (isOver bool) {
	if !f.wantsRecords() {
		return isFinal // such a call waits only to delay a refusal (see Call.refuse)
	}
	needsMinBytes := !isFinal && !f.mustRespond && f.limits.MinBytes > 1
	if needsMinBytes && !f.enoughBytes() {
		return false
	}
	f.withheld = false
	f.acquireUnlessClaimed() // calls acquireOrdinarily, unless the member is claimed
	hasNoPartitions := len(f.parts) == 0 && len(f.results) == 0
	return isFinal || f.mustRespond || hasNoPartitions
}

// acquireOrdinarily acquires as many records as the limits allow.
func (f *fetch) acquireOrdinarily() {
	if f.prefetch == nil {
		f.acquireFrom(f.parts, &f.limits)
	} else {
		f.acquireJobs()
	}
}

// acquireFrom acquires from share-partitions in their order, until the response is full. It reports whether one
// of them was waiting for its coordinator.
//
// A record in its last delivery might crash its consumer, if it was delivered at least twice before. So it is the only record of its
// response, and a member holds only one such record from each broker.
func (f *fetch) acquireFrom(parts []*partition, limits *Limits) (awaitedCoordinator bool) {
	holdsLastDelivery := f.session.holdsLastDelivery()
	for _, p := range parts {
		filter := anyRecord
		if holdsLastDelivery || f.records > 0 {
			filter = skipLastDeliveries
		}
		partitionAwaited := f.acquire(p, limits, filter)
		awaitedCoordinator = awaitedCoordinator || partitionAwaited
		if f.isFull {
			break
		}
	}
	return awaitedCoordinator
}

// acquire adds the records or the error of a share-partition to the results. limits is for the whole response: it is f.limits, or a
// stricter copy. The result is true if acquire got nothing while the share-partition waited for its coordinator.
func (f *fetch) acquire(p *partition, limits *Limits, filter recordFilter) (awaitedCoordinator bool) {
	maxRecords, maxBytes := int64(limits.MaxRecords), int64(limits.MaxBytes)
	remaining := acquireLimits{
		records:         maxRecords - f.records,
		bytes:           maxBytes - f.bytes,
		files:           maxOpenFiles - f.files,
		responseIsEmpty: f.bytes == 0,
		exact:           limits.Exact,
		batchSize:       int64(limits.BatchSize),
		filter:          filter,
	}
	var got acquisition
	p.finder.acquire(f.session, &remaining, &got)
	f.withheld = f.withheld || got.withheld
	f.renewsLease = f.renewsLease || got.renewsLease
	if got.Err == nil && len(got.Deliveries) == 0 {
		return got.awaitsCoordinator
	}
	f.results = append(f.results, got.Result)
	if len(got.Deliveries) > 0 {
		f.firstDeliveries = append(f.firstDeliveries, partitionDelivery{Partition: p, Delivery: got.Deliveries[0]})
	}
	f.mustRespond = true
	f.records += got.recordCount
	f.bytes += int64(got.Bytes())
	f.files += len(got.Records)
	f.isFull = got.isLastDelivery || f.records >= maxRecords || f.bytes >= maxBytes || f.files >= maxOpenFiles
	if got.isLastDelivery {
		f.session.lastDelivery.Store(p)
	}
	return false
}
