package share

import (
	"bytes"
	"cmp"
	"slices"
)

// Response returns the response if the call does not have to wait. Then the call is over.
func (c *Call) Response() (resp Response, ok bool) {
	isStoringAcks := c.unfinished.Load() > 1 // it counts 1 for the call itself, and 1 for each partition with unstored acknowledgements
	if c.mustWait || isStoringAcks {
		return Response{}, false
	}
	return c.collect(), true
}

// collect builds the response, and ends the call.
func (c *Call) collect() Response {
	resp := c.response
	resp.Results = c.mergeResults()
	// The session keeps a reference to its last call, so the call must drop what it no longer needs.
	c.acks = nil
	c.fetch.results = nil
	c.fetch.parts = nil
	c.fetch.firstDeliveries = nil
	if f := &c.fetch; f.prefetch != nil {
		// Note the time of this response. Some clients fetch from one broker at a time. A long pause until their next fetch shows that
		// they get records elsewhere, and should not be kept waiting here.
		f.prefetch.roundRobin.end(f.session.manager.now())
		f.prefetch = nil
	}
	return resp
}

// mergeResults merges the results of the acknowledgements and of the fetch into one for each partition.
func (c *Call) mergeResults() []Result {
	all := c.acks
	if all == nil {
		all = c.fetch.results // saves a copy
	} else {
		all = append(all, c.fetch.results...)
	}
	slices.SortStableFunc(all, func(a, b Result) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
	// Results for the same partition are now neighbours. Merge them in place.
	joined := all[:0]
	for _, r := range all {
		n := len(joined)
		if n == 0 || joined[n-1].PartitionID != r.PartitionID {
			joined = append(joined, r)
			continue
		}
		last := &joined[n-1]
		if last.Err == nil {
			last.Err = r.Err
		}
		if last.AckErr == nil {
			last.AckErr = r.AckErr
		}
		if len(r.Records) > 0 {
			last.Records = r.Records
			last.Deliveries = r.Deliveries
		}
	}
	return joined
}
