package server

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A probe is an ApiVersions request with a special version and client id, and its content is in a tagged field.

// maxProbeBytes bounds the body of a probe.
const maxProbeBytes = 256

// ProbeHandler returns the content of the response to another broker's probe. It is empty unless the probe is meant for this
// broker of this cluster. The handler must not wait.
type ProbeHandler func(content []byte) []byte

// accepts reports whether a request is the probe of an authenticated broker.
func (handler ProbeHandler) accepts(c *conn, h protocol.RequestHeader, body []byte) bool {
	isProbe := h.Key == protocol.ApiVersions && h.Version == protocol.ProbeVersion && h.ClientID == protocol.ProbeClientID
	if !isProbe || len(body) > maxProbeBytes || handler == nil {
		return false
	}
	authenticating := c.auth != nil
	// serve writes directly to the connection, so no earlier response may still be queued.
	return !authenticating && c.responses.empty() && c.peer.hasBrokerRights(c.ctx)
}

// serve responds at once. A probe waits for no quota and for no memory: clients could use these up, and the other
// brokers would then take this one for dead. The request metrics do not count probes.
func (handler ProbeHandler) serve(c *conn, h protocol.RequestHeader, body []byte) error {
	req, err := protocol.DecodeRequestWithin(h, body, maxProbeBytes)
	if err != nil {
		return &frameError{err.Error()}
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.SetVersion(h.Version)
	req.(*kmsg.ApiVersionsRequest).UnknownTags.Each(func(tag uint32, content []byte) {
		if tag != protocol.ProbeTag {
			return
		}
		result := handler(content)
		resp.UnknownTags.Set(tag, result)
		if len(result) > 0 {
			c.srv.overflow.probers.add(c.peer.host) // this address is a broker's, which helps it past the connection limits
		}
	})
	p := newResponse(c.srv.pool)
	defer p.recycle()
	p.Buf = resp.AppendTo(protocol.AppendResponseHeader(p.Buf, h.Key, h.Version, h.CorrelationID))
	c.requestCount++
	c.single[0] = p // gives a slice of one response without an allocation
	return c.writeResponses(c.single[:])
}
