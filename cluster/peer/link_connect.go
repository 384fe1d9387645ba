package peer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
)

// This file sets up the connection of a link, which sends queued requests to one broker. It runs on the link's own goroutine.

// connect ensures that there is a connection to the endpoint. It dials at most once. If the
// previous dial has failed, it first waits until nextDial.
func (l *link) connect(ctx context.Context, e cluster.Endpoint) error {
	if l.conn != nil {
		if !async.IsClosed(l.conn.dead) && l.conn.endpoint == e {
			return nil
		}
		l.conn.fail(errors.New("the broker moved to another address")) // does nothing if the connection is dead already
		l.conn = nil
	}
	if async.Sleep(ctx, time.Until(l.nextDial)) != nil {
		return ErrStopped
	}
	dialCtx, cancel := context.WithTimeout(ctx, l.pool.cfg.DialTimeout)
	defer cancel()
	nc, err := l.pool.dial(dialCtx, l.key.broker, e)
	if err != nil {
		l.failures++
		policy := backoff.Policy{First: l.pool.cfg.MinBackoff, Max: l.pool.cfg.MaxBackoff}
		l.nextDial = time.Now().Add(policy.After(l.failures))
		if ctx.Err() != nil {
			return ErrStopped
		}
		return fmt.Errorf("connecting to broker %d: %w", l.key.broker, err)
	}
	l.failures = 0
	l.nextDial = time.Time{}
	l.conn = newConn(nc, e, l.pool.cfg)
	l.pool.wg.Go(l.conn.read)
	return nil
}

func (l *link) reauthenticate(ctx context.Context) error {
	c, ok := l.conn.nc.(*authn.Conn)
	if !ok || !c.Due(time.Now()) {
		return nil
	}
	return c.Reauthenticate(ctx, func(req kmsg.Request) (kmsg.Response, error) { return l.roundTrip(ctx, req) })
}

// negotiate asks the broker once per connection which API versions it supports. Later
// requests wait for the response, so they stay in order.
func (l *link) negotiate(ctx context.Context) error {
	for _, version := range []int16{3, 0} { // a broker that refuses version 3 still understands version 0
		req := kmsg.NewPtrApiVersionsRequest()
		req.SetVersion(version)
		req.ClientSoftwareName = protocol.BrokerSoftwareName
		req.ClientSoftwareVersion = protocol.BrokerSoftwareVersion
		resp, err := l.roundTrip(ctx, req)
		if err != nil {
			return err
		}
		versions := resp.(*kmsg.ApiVersionsResponse)
		switch versions.ErrorCode {
		case 0:
			l.conn.brokerVersions = make(map[int16]versionRange, len(versions.ApiKeys))
			for _, k := range versions.ApiKeys {
				l.conn.brokerVersions[k.ApiKey] = versionRange{k.MinVersion, k.MaxVersion}
			}
			return nil
		case kerr.UnsupportedVersion.Code:
			continue
		default:
			return fmt.Errorf("ApiVersions of broker %d: %w", l.key.broker, kerr.ErrorForCode(versions.ErrorCode))
		}
	}
	return fmt.Errorf("ApiVersions of broker %d: %w", l.key.broker, ErrUnsupportedVersion)
}

// roundTrip sends one of the link's own requests ahead of the queue, and waits for the response.
func (l *link) roundTrip(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	c := &call{ctx: ctx, req: req, done: make(chan outcome, 1)}
	l.write(ctx, c)
	select {
	case o := <-c.done:
		return o.resp, o.err
	case <-ctx.Done():
		return nil, ErrStopped
	}
}
