package zkserver

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file sends responses and watch events to one client. The server's loop collects them in c.staged. When the changes that they
// show are durable, it calls flush, which moves them to c.out. The connection's writer, a goroutine of its own, sends c.out.

// flush passes the staged output to the writer. If finish is set, the connection is closed
// once that output is sent. If the client has too many unread events, flush does nothing and
// returns false.
func (c *conn) flush(finish bool) bool {
	c.mu.Lock()
	// One burst of events may exceed the limit. The client is too slow only if earlier events still wait, too.
	if c.outEventBytes > 0 && c.outEventBytes+c.stagedEventBytes > c.limit(eventBacklog) {
		c.mu.Unlock()
		return false
	}
	c.out = append(c.out, c.staged...)
	c.outEventBytes += c.stagedEventBytes
	c.closeWhenSent = c.closeWhenSent || finish
	c.mu.Unlock()
	c.stagedEventBytes = 0
	if cap(c.staged) > c.limit(outboundBytes) {
		c.staged = nil // do not keep a large buffer
	}
	c.staged = c.staged[:0]
	async.Signal(c.hasOutput)
	return true
}

func (c *conn) write() {
	defer c.close()
	var spare []byte
	for {
		batch, closeWhenSent := c.takeOutput(spare)
		if len(batch) == 0 {
			if closeWhenSent {
				return
			}
			select {
			case <-c.hasOutput:
				continue
			case <-c.ended:
				return
			}
		}
		if closeWhenSent { // a client that does not read must not keep the connection open
			if c.nc.SetWriteDeadline(time.Now().Add(handshakeTimeout)) != nil {
				return
			}
		}
		if _, err := c.nc.Write(batch); err != nil {
			return
		}
		spare = batch
		if cap(spare) > c.limit(outboundBytes) {
			spare = nil
		}
		if resumed := c.recordSent(); resumed {
			c.inbox.putReady(c)
		}
	}
}

// takeOutput takes what is to be sent. If there is something, spare becomes the buffer for further output.
func (c *conn) takeOutput(spare []byte) (batch []byte, closeWhenSent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	batch = c.out
	if len(batch) > 0 {
		c.out = spare[:0]
		c.outEventBytes = 0
		c.sending = len(batch)
	}
	return batch, c.closeWhenSent
}

// recordSent records the end of a write. If the connection was paused because too much output was unsent, and there is room again,
// recordSent resumes it. The caller must then pass it to the loop.
func (c *conn) recordSent() (resumed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sending = 0
	if c.queueState != queuePaused || len(c.out) >= c.limit(outboundBytes) {
		return false
	}
	c.queueState = queueScheduled
	return true
}
