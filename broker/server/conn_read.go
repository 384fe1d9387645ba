package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/protocol"
)

// read handles requests until the connection ends, or becomes idle. On a server with many connections, an idle one has no goroutine,
// which saves memory. c.srv.idle watches its socket, and calls read in a new goroutine when bytes arrive.
func (c *conn) read() {
	err := c.loop()
	for err == errIdle {
		if c.srv.idle.add(c) {
			return
		}
		err = c.loop() // idleConns has not taken the connection, so this goroutine stays its reader
	}
	// Push out a response that the kernel still holds back. The kernel would discard it if the socket is closed with unread requests.
	c.sender.sendHeld()
	c.finish(err)
}

// loop reads and handles requests. It returns nil if the connection ends normally. It returns errIdle if the connection
// needs no reader for now.
func (c *conn) loop() error {
	for {
		if err := c.waitBeforeRead(); err != nil {
			return err
		}
		frame, err := c.frames.next(c.ctx)
		if err != nil {
			return c.readFailed(err)
		}
		if err := c.handleFrame(frame); err != nil {
			// Send the earlier responses first, except after a panic: the handler may have queued one that will never be ready.
			if _, crashed := errors.AsType[*panicError](err); !crashed {
				c.waitResponses()
			}
			return err
		}
		c.frames.release()
		c.peer.rights.Release() // so that an idle connection does not keep replaced ACLs in memory
		if c.ending() {
			return nil
		}
		c.frames.returnWhenIdle = c.mayBeIdleAtOnce()
	}
}

// mayBeIdleAtOnce reports whether the reader should end, instead of waiting, if no byte of the next request has arrived. That pays
// for a young connection: many clients send only ApiVersions and Metadata, and never use the connection again.
func (c *conn) mayBeIdleAtOnce() bool {
	isYoung := c.requestCount <= firstRequests
	return isYoung && c.srv.idle.accepts(c)
}

func (c *conn) readFailed(err error) error {
	switch {
	case err == errIdle:
		return err
	case err == io.EOF:
		return nil
	case c.ending() && errors.Is(err, os.ErrDeadlineExceeded): // the server has interrupted the read
		return nil
	}
	if _, refused := errors.AsType[*frameError](err); refused {
		c.waitResponses()
	}
	return err
}

// waitResponses waits until the responses to earlier requests have been sent. It is called before the connection is
// closed because of a refused request. Kafka's clients get these responses too, because Kafka does not read a request until it has
// answered the earlier ones.
func (c *conn) waitResponses() {
	c.frames.release()
	c.responses.waitEmpty()
}

// waitBeforeRead waits before the next request is read: for the end of a pause, and for
// room if too many responses are outstanding.
func (c *conn) waitBeforeRead() error {
	if err := c.waitThrottled(); err != nil {
		return err
	}
	return c.responses.waitRoom(c.srv.cfg.ConnectionInFlightBytes)
}

// waitThrottled waits for the end of a pause. The server pauses a client that has exceeded a quota, or that slows down producers by
// reading old records from the disk.
func (c *conn) waitThrottled() error {
	until := c.throttledUntil.Swap(0)
	if until == 0 {
		return nil
	}
	pause := time.Until(time.Unix(0, until))
	if pause <= pacing.MaxExactPause { // Go's timers are too coarse for so short a pause
		yield.Pause(pause)
		return nil
	}
	return c.srv.sleep(c.ctx, pause)
}

// waitForTurn waits until a request with this key can be handled. It is called before a large frame is read, so that the frame
// does not take memory from other connections while this connection still waits for an earlier response.
func (c *conn) waitForTurn(key int16) error {
	if c.responses.empty() || c.mayRunBeforeEarlierResponses(c.srv.routes.find(key)) {
		return nil
	}
	if err := c.responses.waitEmpty(); err != nil {
		return err
	}
	return c.waitThrottled() // the response may have started a pause
}

// refusedFrame is the size limit for the frame of a request that the server will refuse anyway: its key is unknown, or
// only brokers may send it.
const refusedFrame = 1 << 20

// checkFrameSize refuses a frame that is too large for its API key, or for the broker's memory. It is called before memory is
// allocated for the frame.
func (c *conn) checkFrameSize(key int16, size int) error {
	if size <= refusedFrame {
		return nil
	}
	route := c.srv.routes.find(key)
	if route == nil || (route.InterBroker && !c.peer.hasBrokerRights(c.ctx)) {
		return &frameError{fmt.Sprintf("a frame of %d bytes is over the limit of %d for key %d", size, refusedFrame, key)}
	}
	return c.srv.checkOneRequest(protocol.APIKey(key), size)
}
