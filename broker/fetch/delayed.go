package fetch

import "time"

// Delayed is a fetch that waits for more records, like Kafka's DelayedFetch. It has no goroutine. It continues when a
// partition changes, its time is up, or End is called, and it does so in the goroutine that causes the event.
// A fetch with many partitions continues in a new goroutine instead (see resumerOf).
//
// The partitions of the fetch are in collector.set, which learns of their changes. The set can outlive the fetch, and serve the
// client's next one. While the fetch waits, set.delayed points to the fetch. Only the goroutine that clears this field continues the
// fetch, so no two goroutines do that at the same time.
type Delayed struct {
	collector collector // reads the partitions, and holds the results
	// buildResponse is called once, at the end of the fetch. It also releases the set, or its session.
	buildResponse func(results []Result, throttleTime time.Duration) Response
	deliver       func(Response)
	resume        func() // continues the fetch
	timer         *time.Timer
	follower      *followerWaits // for a follower's fetch, the list of that broker's waiting fetches; nil if no list has this fetch
	workSlots     workSlots      // limits how many fetches of clients with many partitions continue at a time
	// waitsWithoutSet is true if there was no memory for the fetch's partitions. collector.set is then an empty stand-in, of which
	// the fetch uses the lock and the field delayed. Other code notices changes of the partitions, and calls End (see lightWaits).
	waitsWithoutSet bool

	waitIsExtended bool // the fetch waits beyond its MaxWait for tiered storage

	expired      bool // guarded by set.mu: the timer has fired
	ended        bool // guarded by set.mu: respond with the results so far
	disconnected bool // guarded by set.mu: the client does not read the response
}

// A fetch that reads at most fewPartitions continues in the goroutine that has woken it, for example that of a produce request.
// The next threshold is manyPartitions, in work_slots.go.
const fewPartitions = 32

// Start starts to wait. deliver is called once, before Start returns or later, and possibly in another goroutine. It must not block.
//
// The fetch continues in the goroutines of other requests, and a panic in it must not end these. protect, if not nil, wraps a
// function so that it recovers from its panics.
func (d *Delayed) Start(deliver func(Response), protect func(func()) func()) {
	run := d.run
	if protect != nil {
		run = protect(run)
	}
	d.deliver = deliver
	d.resume = d.resumerOf(run)
	// From now on, a read that wakes other fetches must resume them itself. It cannot leave them in the list req.Wakeups, because
	// the request's handler goes through that list only once.
	d.collector.req.Wakeups = nil
	run()
}

// resumerOf returns a function that calls run in the right goroutine. An incremental fetch skips the unchanged partitions of its set,
// and stays in the goroutine that wakes it. A full fetch with more than fewPartitions gets a new goroutine, so that it does not
// hold that one up. A client's full fetch with more than manyPartitions also waits for one of workSlots, because one record can
// wake thousands of them.
func (d *Delayed) resumerOf(run func()) func() {
	readsAll := d.collector.isFullFetch // a full response reads every partition
	size := d.collector.set.size()
	// A fetch that waits without its set counts as having many partitions, because its response still names them all.
	countsAsLarge := d.waitsWithoutSet || (readsAll && size > manyPartitions)
	switch {
	case countsAsLarge && !d.collector.req.UsesFollowerBudgets: // a client's fetch
		return func() { d.workSlots.start(run) }
	case countsAsLarge || (readsAll && size > fewPartitions):
		return func() { go run() }
	}
	return run
}

// End ends the wait: the response has the records that are available, or is empty if the
// client has disconnected. End may be called at any time, also before Start, and repeatedly.
func (d *Delayed) End(disconnected bool) {
	if disconnected {
		d.signal(&d.disconnected)
	} else {
		d.signal(&d.ended)
	}
}

// signal sets a flag, and continues the fetch if it is waiting. If the fetch is running, it sees the flag before it waits again.
func (d *Delayed) signal(flag *bool) {
	s := d.collector.set
	s.mu.Lock()
	*flag = true
	wasWaiting := s.delayed == d
	if wasWaiting {
		s.delayed = nil
	}
	s.mu.Unlock()
	if wasWaiting {
		d.resume()
	}
}
