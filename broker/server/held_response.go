package server

// The server can write a response to the socket, but let the kernel hold it back until the next one. One packet then has both.

// shouldHold reports whether to let the kernel hold back the response until the next one. That is done if a producer's next
// request has already been read. It saves much of the cost of both responses. If the
// next request takes long after all, the kernel sends the response after 200 ms.
func (c *conn) shouldHold(r *Request, p *Response) bool {
	plainTCP := c.sender.raw != nil && c.sender.tls == nil
	if !plainTCP || !r.route.Overlap { // Overlap: the API's requests may be handled before earlier responses are sent
		return false
	}
	if len(p.files) > 0 || c.throttledUntil.Load() != 0 { // it has parts of files, or the next request must wait for a pause
		return false
	}
	key, complete := c.frames.nextKey()
	return complete && key == int16(r.Header.Key)
}

// writeHeld writes a response, but lets the kernel hold it back, so that it shares a packet with the next response. The
// response must be entirely in its Buf, and the connection must be TCP without TLS. The caller checks that with shouldHold.
func (c *conn) writeHeld(response *Response) error {
	c.client.CountResponse(response.Size())
	err := response.fillSizeField()
	if err == nil {
		const moreFollows = true
		err = c.sender.send(response.Buf, moreFollows)
	}
	if err != nil {
		c.close()
		return err
	}
	c.sender.hasHeldResponse = true
	c.markResponded()
	return nil
}

// sendHeld makes the kernel send a response that it holds back.
func (s *sender) sendHeld() {
	if s.hasHeldResponse {
		s.hasHeldResponse = false
		s.uncorkSocket() // the socket is not corked, but uncorking also pushes out the bytes that were sent with moreFollows
	}
}
