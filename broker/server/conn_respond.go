package server

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file sends the response after a handler has returned. Request.outcome says what the handler has done. c.admission has the
// slots and the memory that the request holds, and c.frames has its bytes.

// respond sends or queues the response that the handler has chosen. It runs in the goroutine that reads the connection's requests. If
// no earlier response is outstanding (queueEmpty), it writes the response directly. Quotas are applied to every response: here, in
// Request.Queue, or in DelayedResponse.Send.
func (c *conn) respond(r *Request, queueEmpty bool) error {
	// The kernel may be holding the last response back, to send it in one packet with this one. Allow that only if this one
	// is ready to be written: it is encoded already, and need not queue.
	readyToWrite := r.outcome == outcomeEncoded && queueEmpty
	if !readyToWrite {
		c.sender.sendHeld()
	}
	var response *Response
	switch r.outcome {
	case outcomeSilent: // the request gets no response
		c.throttle(&r.usage, nil)
		times := r.timingAfterHandler()
		times.recordWithoutResponse()
		c.admission.release()
		return nil
	case outcomeQueued: // the handler has put the response into the queue
		c.admission.release()
		return nil
	case outcomeEncoded:
		response = r.encoded
		c.throttle(&r.usage, response)
	case outcomeUnencoded:
		var err error
		response, err = c.encode(r)
		if err != nil {
			return err
		}
	default:
		return errUndecided
	}
	r.encoded = nil
	r.response = nil
	if queueEmpty && response.Interceptor == nil {
		return c.writeDirectly(r, response)
	}
	times := r.timingAfterHandler()
	c.admission.release()
	queued := c.responses.push(response, int64(len(r.Body)), times)
	queued.Release()
	return nil
}

// writeDirectly writes the response to r without the queue. It first frees the request's slots and memory, because the write
// blocks if the client does not read.
func (c *conn) writeDirectly(r *Request, response *Response) (err error) {
	times := r.timingAfterHandler()
	c.single[0] = response
	// During the write, a large response counts against the lane's memory budget.
	lane := response.lane
	isCounted := lane.beginSending(c, c.single[:])
	c.admission.release()
	c.frames.release()
	if c.shouldHold(r, response) {
		err = c.writeHeld(response)
	} else {
		c.sender.hasHeldResponse = false // this write also sends a held response
		err = c.writeResponses(c.single[:])
	}
	writeBeganAt, writeEndedAt := times.handledAt, c.lastActive.Load()
	times.record(writeBeganAt, writeEndedAt, response.ErrorCode)
	response.recycle()
	if isCounted {
		lane.endSending(c)
	}
	return err
}

// encode encodes the response that the handler has passed to Respond, and applies the quotas. If the client is throttled,
// the response is encoded again with the throttle time.
func (c *conn) encode(r *Request) (*Response, error) {
	p := r.NewResponse()
	p.Grow(int(r.expected))
	start := len(p.Buf)
	r.response.SetVersion(r.version)
	var err error
	p.Buf, err = protocol.AppendResponse(p.Buf, r.response)
	if err != nil {
		p.recycle()
		return nil, err
	}
	p.ErrorCode = errorCodeOf(r.response)
	p.Interceptor = r.interceptor
	if d := c.throttle(&r.usage, p); d > 0 {
		if t, ok := r.response.(kmsg.SetThrottleResponse); ok {
			t.SetThrottle(throttleMillis(d))
			p.Buf, _ = protocol.AppendResponse(p.Buf[:start], r.response) // its strings have fitted above
		}
	}
	return p, nil
}

func throttleMillis(d time.Duration) int32 { return int32(min(d.Milliseconds(), math.MaxInt32)) }
