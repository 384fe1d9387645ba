package reader

import "io"

// If a segment is neither compressed nor encrypted, several loads share one response body, so that only the first waits for the
// store.
//
// A body that stays open between loads takes a buffer in the kernel. To limit such bodies, each needs one of the cache's "slots".

const (
	// A shared request asks for requestGrowth times the bytes that the consumer has read, but for at most maxRequest bytes.
	requestGrowth = 8
	maxRequest    = 256 << 20
	// The cache has maxLoads/bodySlotDivisor slots.
	bodySlotDivisor = 2
)

// body is a response of the store. It has the bytes of a segment from position to end.
type body struct {
	io.ReadCloser
	position, end int64
}

// storeRequest is how a load gets its bytes.
type storeRequest struct {
	body         *body // nil while no response is open
	bodyIsReused bool  // an earlier load has opened body
	hasBodySlot  bool
	requestEnd   int64 // the end position of a new request
}

// beginRequest prepares the request of a run's next load. It takes over the body that the previous load has left open, if that is
// at the right position. The caller holds the cache's lock.
func (c *cache) beginRequest(r *run, p plan) storeRequest {
	// A load with verifyOnly downloads one huge batch from its start again, only to verify its checksum, so it shares no body.
	if r.body != nil && (r.body.position != r.downloadedEnd || p.verifyOnly) {
		c.dropBody(r)
	}
	isPlain := p.scratch == 0 // only compressed or encrypted segments need scratch memory for decoding
	slotIsFree := c.bodySlotsTaken < c.maxLoads/bodySlotDivisor
	switch {
	case r.body != nil: // an open body brings its slot along
		req := storeRequest{body: r.body, bodyIsReused: true, hasBodySlot: true, requestEnd: c.sharedRequestEnd(r, p)}
		r.body = nil
		return req
	case isPlain && !p.verifyOnly && slotIsFree:
		c.bodySlotsTaken++
		return storeRequest{hasBodySlot: true, requestEnd: c.sharedRequestEnd(r, p)}
	}
	return storeRequest{requestEnd: p.to} // only the bytes of this load
}

// sharedRequestEnd asks for more than one load needs, but not for more than the throttle allows in a second.
func (c *cache) sharedRequestEnd(r *run, p plan) int64 {
	requestBytes := min(requestGrowth*r.bytesReadInSequence, maxRequest, c.throttle.limit())
	return min(max(p.to, r.downloadedEnd+requestBytes), r.segmentSize())
}

func (req *storeRequest) closeBody() {
	if req.body != nil {
		req.body.Close()
	}
	req.body = nil
	req.bodyIsReused = false
}

// endRequest leaves an open body and its slot to the run's next load. Without an open body, it gives the slot back. The caller holds
// the cache's lock.
func (c *cache) endRequest(r *run, req storeRequest) {
	r.body = req.body
	if req.hasBodySlot && req.body == nil {
		c.bodySlotsTaken--
	}
}

// dropBody takes a run's open response away, for the cache's periodic tick to close. The caller holds the cache's lock.
func (c *cache) dropBody(r *run) {
	if r.body != nil {
		c.bodiesToClose = append(c.bodiesToClose, r.body)
		r.body = nil
		c.bodySlotsTaken--
	}
}

func closeBodies(bodies []*body) {
	for _, b := range bodies {
		b.Close()
	}
}
