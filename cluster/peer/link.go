package peer

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// link sends the requests to one broker for one Purpose. A link has a bounded queue of calls and at most one connection. One
// goroutine (run) takes the calls in order, connects if necessary, and writes them. Other goroutines use only queue, brokerGone
// and silence.
//
// When the broker leaves the cluster, the link closes the connection, which might be half open and would then not work when
// the broker comes back.
//
// One failed dial fails all queued calls, so that they do not each wait for a dial of their own.
type link struct {
	pool       *Pool
	key        linkKey
	queue      chan *call
	brokerGone chan struct{}
	silence    Silence // notices that the broker leaves requests without a response

	conn     *conn
	epoch    int64     // the broker epoch that the last call named
	failures int       // failed dials since the last success
	nextDial time.Time // no dial before this time
}

type linkKey struct {
	broker  int32
	purpose Purpose
}

func (l *link) run(ctx context.Context) {
	for {
		select {
		case c := <-l.queue:
			l.handle(ctx, c)
		case <-l.brokerGone:
			if l.conn != nil {
				l.conn.fail(ErrGone)
			}
		case <-ctx.Done():
			if l.conn != nil {
				l.conn.fail(ErrStopped)
			}
			l.failQueued(cap(l.queue), ErrStopped)
			return
		}
	}
}

func (l *link) handle(ctx context.Context, c *call) {
	if err := l.prepare(ctx, c); err != nil {
		c.complete(nil, err)
		return
	}
	l.write(ctx, c)
}

// prepare connects if necessary, and chooses the request's version.
func (l *link) prepare(ctx context.Context, c *call) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if isAvailable, _ := l.pool.availability(c.target); !isAvailable {
		return ErrGone
	}
	v, ok := versionOf(c.req.Key())
	if !ok {
		return fmt.Errorf("%s: %w: brokers do not send it", kmsg.NameForKey(c.req.Key()), ErrUnsupportedVersion)
	}
	if c.target.Epoch != l.epoch {
		// The broker has registered again. The old connection may be half open, and earlier failures need not delay a new dial.
		l.epoch = c.target.Epoch
		l.nextDial = time.Time{}
		if l.conn != nil {
			l.conn.fail(ErrGone)
		}
	}
	if err := l.connect(ctx, c.endpoint); err != nil {
		// Fail the queued calls first, and c last. Otherwise c's caller could queue a retry at once, and the retry would be failed
		// together with them, without a new dial.
		l.failQueued(len(l.queue), err)
		return err
	}
	if err := l.reauthenticate(ctx); err != nil {
		l.conn.fail(err)
		return err
	}
	needsApiVersions := v.negotiate || v.likeClient
	if needsApiVersions && l.conn.brokerVersions == nil {
		if err := l.negotiate(ctx); err != nil {
			return err
		}
	}
	return chooseVersion(c.req, v, l.conn.brokerVersions)
}

// write waits until the connection has room for another request in flight, and sends the request.
func (l *link) write(ctx context.Context, c *call) {
	select {
	case l.conn.slots <- struct{}{}:
		l.conn.write(c, l.clientID())
	case <-l.conn.dead:
		c.complete(nil, l.conn.err)
	case <-l.brokerGone:
		l.conn.fail(ErrGone)
		c.complete(nil, ErrGone)
	case <-ctx.Done():
		c.complete(nil, ErrStopped)
	}
}

// clientID returns the client id of the link's requests. The links that produce records, or read them back, use RelayClientID.
// With that id and the permission ClusterAction, the sending broker needs no ACL on the topic, and its requests count against no quota.
func (l *link) clientID() string {
	switch l.key.purpose {
	case ForRelay, ForRelayRetries, ForRelayReads, ForRemoteMetadataWrites, ForRepair:
		return protocol.RelayClientID
	default:
		return l.pool.cfg.ClientID
	}
}

func (l *link) failQueued(n int, err error) {
	for range n {
		select {
		case c := <-l.queue:
			c.complete(nil, err)
		default:
			return
		}
	}
}
