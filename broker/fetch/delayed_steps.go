package fetch

import "time"

// A delayed fetch has no goroutine of its own. To wait, it stores itself in the field delayed of its partition set, and returns.
// Whoever wakes it clears that field, and calls run again.

// run continues the fetch until it has its response, or has to wait again. A waiting fetch keeps no results: c.postponeAndWatch
// drops them and remembers their partitions, and c.readForResponse reads those partitions for the response.
func (d *Delayed) run() {
	c := &d.collector
	if d.timer == nil { // the first run
		c.postponeAndWatch()
		d.timer = time.AfterFunc(c.req.MaxWait, func() { d.signal(&d.expired) })
	}
	for {
		switch d.next() {
		case stepWait:
			return
		case stepRead:
			if enough := c.readChanged(); enough {
				d.stopAndDeliver(d.conclude())
				return
			}
			c.postponeAndWatch()
		case stepExpire:
			c.readForResponse()
			if !d.extend() {
				d.stopAndDeliver(d.conclude())
				return
			}
			c.postponeAndWatch()
		case stepRespond:
			c.readForResponse()
			d.stopAndDeliver(d.conclude())
			return
		case stepDrop:
			c.set.enqueue(c.postponed...)             // their results were never sent, so the next fetch of the set must read them
			d.stopAndDeliver(d.buildResponse(nil, 0)) // without results, and without throttling
			return
		}
	}
}

type step int

const (
	stepWait    step = iota // set.delayed points to the fetch again, and another goroutine may continue it
	stepRead                // read the partitions that have changed
	stepRespond             // respond with the records that are available
	stepExpire              // the timer has fired: respond, unless the wait is extended for tiered storage
	stepDrop                // the client has disconnected
)

// next returns the next step. If that is stepWait, it sets set.delayed, and the caller must not touch the fetch any more.
func (d *Delayed) next() step {
	s := d.collector.set
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case d.disconnected:
		return stepDrop
	case d.ended || s.interrupted: // interrupted: no fetch of this set may wait any more
		return stepRespond
	case d.expired:
		d.expired = false
		return stepExpire
	case s.changed:
		return stepRead
	}
	s.delayed = d
	return stepWait
}

// extend prolongs the wait of a fetch whose time is up, if it awaits a download from tiered storage. It reports whether it
// did. The wait is prolonged only once, up to the total time that a fetch is allowed to wait for tiered storage (lastDownload.Wait).
func (d *Delayed) extend() bool {
	c := &d.collector
	if !c.awaitsDownload() {
		return false
	}
	timeLeft := c.set.lastDownload.Wait - max(c.req.MaxWait, 0)
	if d.waitIsExtended || timeLeft <= 0 {
		c.set.lastDownload.Expire() // counts the fetch as one that has waited in vain
		return false
	}
	d.waitIsExtended = true
	c.minBytes = 1 // the client's MaxWait is over, so any record ends the wait
	d.timer.Reset(timeLeft)
	return true
}

// conclude ends the fetch's use of its set. It returns the response with the collected results, or without them if the client is
// throttled.
func (d *Delayed) conclude() Response {
	c := &d.collector
	if c.req.Throttle != nil {
		if pause := c.req.Throttle(c.results); pause > 0 {
			c.leaveToNextFetch()
			return d.buildResponse(nil, pause)
		}
	}
	c.markResultsSent()
	return d.buildResponse(c.results, 0)
}

func (d *Delayed) stopAndDeliver(resp Response) {
	d.timer.Stop()
	if d.follower != nil {
		d.follower.remove(d)
	}
	d.deliver(resp)
}
