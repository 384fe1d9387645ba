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
	collector collector
	// buildResponse is called once, at the end of the fetch. It also releases the set, or its session.
	buildResponse func(results []Result, throttleTime time.Duration) Response
	deliver       func(Response)
	resume        func() // continues the fetch
	timer         *time.Timer
	follower      *followerWaits // for a follower's fetch, the list of that broker's waiting fetches; nil if no list has this fetch
	workSlots     workSlots      // limits how many fetches of clients with many partitions continue at a time
	// waitsWithoutSet is true if there was no memory to keep the fetch's partitions, so that collector.set is empty. The fetch waits
	// in the same way, but lightWaits watches the partitions for it, and calls End when one changes.
	waitsWithoutSet bool

	waitIsExtended bool // the fetch waits beyond its MaxWait for tiered storage

	expired      bool // guarded by set.mu: the timer has fired
	ended        bool // guarded by set.mu: respond with the results so far
	disconnected bool // guarded by set.mu: the client does not read the response
}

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
	// A follower's read can raise the high watermark, and so wake the fetches of consumers. So far, req.Wakeups has collected those for
	// the request's handler to resume. The handler will be gone during later reads. With nil, a read resumes them itself.
	d.collector.req.Wakeups = nil
	run()
}

// fewPartitions is the most partitions that a full fetch reads in the goroutine of another request.
const fewPartitions = 32

// resumerOf returns a function that calls run in the right goroutine. That depends on how much work the response is.
func (d *Delayed) resumerOf(run func()) func() {
	size := d.collector.set.size()
	// An incremental fetch skips its unchanged partitions. A fetch without its set has an unknown size, and counts as large.
	isCheap := !d.waitsWithoutSet && (!d.collector.isFullFetch || size <= fewPartitions)
	if isCheap {
		return run // in the goroutine that wakes the fetch, such as that of a produce request
	}
	isLarge := d.waitsWithoutSet || size > manyPartitions
	isClient := !d.collector.req.UsesFollowerBudgets
	if isLarge && isClient {
		return func() { d.workSlots.start(run) } // one record can wake thousands of such fetches, so only a few run at a time
	}
	return func() { go run() } // so as not to hold up the goroutine that wakes the fetch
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
