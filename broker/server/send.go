package server

import "time"

// This file writes responses to a connection. Three goroutines do that (see the package comment), but never at the same time.

// write sends responses in order. While it runs, large responses count against a response budget, which limits the memory of
// responses that are being sent. An error closes the connection.
func (c *conn) write(responses []*Response) error {
	// The responses of one write have the same key.
	lane := responses[0].lane
	usesBudget := lane.beginSending(c, responses) // does not wait
	if usesBudget {
		defer lane.endSending(c)
	}
	return c.writeResponses(responses)
}

// writeResponses is like write, but leaves the response budget to the caller.
func (c *conn) writeResponses(responses []*Response) error {
	// A consumer that reads a backlog must pause before its next request, to leave the disk to the producers. A follower is not
	// paused: producers wait for it, and it limits its own rate.
	backlogBytes := c.sender.backlogBytes(responses)
	if backlogBytes > 0 && !c.peer.isFollower {
		// Begin the pause now, because the reader may read the next request before the flusher has sent the responses.
		const tookSoFar = 0
		c.throttledUntil.extend(backlogPause(backlogBytes, tookSoFar))
		// The pause is computed again at the end, when it is known how long the sending took.
		begun := time.Now()
		defer func() { c.throttledUntil.extend(backlogPause(backlogBytes, time.Since(begun))) }()
	}
	c.sender.isBacklog = backlogBytes > 0
	for _, response := range responses {
		c.client.CountResponse(response.Size())
	}
	err := c.sender.writeUntilLost(responses)
	if err != nil {
		c.close()
		return err
	}
	c.markResponded()
	return nil
}

// markResponded records that a response was written. Until its first response, a connection has a lower limit in the response
// budget, so that clients which never read cannot block the others.
func (c *conn) markResponded() {
	if !c.responded.Load() { // a load is cheaper than a store
		c.responded.Store(true)
	}
}

// writeNow writes as much of a response as the socket takes without blocking, and reports whether that
// was all of it. An error closes the connection.
func (c *conn) writeNow(response *Response) (all bool, err error) {
	// A write without blocking needs a TCP socket, and a response that is a single buffer without file ranges. With TLS, that buffer
	// must also fit into the encryptSize bytes that are encrypted for one write.
	isTCP := c.sender.raw != nil
	tooLargeForTLS := c.sender.tls != nil && len(response.Buf) > encryptSize
	if !isTCP || len(response.files) > 0 || tooLargeForTLS || response.isLost {
		return false, nil
	}
	err = response.fillSizeField()
	if err == nil {
		response.sent, all, err = c.sender.sendNow(response.Buf)
	}
	if err != nil {
		c.close()
		return false, err
	}
	c.markResponded()
	if all { // otherwise writeResponses sends the rest, and counts the response
		c.client.CountResponse(response.Size())
	}
	return all, nil
}
