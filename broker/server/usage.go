package server

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// As in Kafka, a client that exceeds a quota gets its response at once. The response has the
// throttle time, and the broker reads no further request from the connection for that long (KIP-219). Only the goroutine of this
// connection waits. It holds no memory for a request meanwhile, so other clients do not notice.

// usage is what one request uses of its client's quotas. Handlers call its methods through Request and
// DelayedResponse.
type usage struct {
	quotas       *quota.Client // the client's quotas; nil if none applies
	throttleTime time.Duration // how long the client will be throttled after the response

	// From Pause to Resume (a "pause") the handler waits; otherwise it works. The work is measured for the quota
	// request_percentage, and only if countsWork is set.
	countsWork  bool
	workTime    time.Duration // the total work before the last pause
	workBeganAt time.Time     // when the current stretch of work began, zero during a pause

	// The pauses are always measured, for the metrics (timing.go).
	waitTime time.Duration // the total length of all pauses
	pausedAt time.Time     // when the current pause began, zero if there is none
}

// Quota returns the quotas of the client. It is nil if there are none, and for requests between
// brokers.
func (u *usage) Quota() *quota.Client { return u.quotas }

// Throttle throttles the client for at least d after the response.
func (u *usage) Throttle(d time.Duration) { u.throttleTime = max(u.throttleTime, d) }

// Pause stops counting the time that the request takes. Handlers call it before they wait, and Resume
// afterwards.
func (u *usage) Pause() {
	if u.pausedAt.IsZero() {
		u.pausedAt = time.Now()
	}
	u.stopClock()
}

// stopClock stops counting the time for the quota.
func (u *usage) stopClock() {
	if u.countsWork && !u.workBeganAt.IsZero() {
		u.workTime += time.Since(u.workBeganAt)
		u.workBeganAt = time.Time{}
	}
}

// Resume ends a pause.
func (u *usage) Resume() {
	if !u.pausedAt.IsZero() {
		u.waitTime += time.Since(u.pausedAt)
		u.pausedAt = time.Time{}
	}
	u.startClock()
}

func (u *usage) startClock() {
	if u.countsWork {
		u.workBeganAt = time.Now()
	}
}

// usageOf begins to count what a request uses. Quotas do not apply to other brokers.
func (c *conn) usageOf(r *Request) (u usage) {
	quotas := c.srv.cfg.Quotas
	if quotas == nil || !quotas.Any() {
		return u
	}
	if c.peer.isFollower || r.BetweenBrokers() {
		return u
	}
	if c.quotaClient == nil {
		c.quotaClient = quotas.NewClient()
	}
	c.quotaClient.Identify(r.Principal.Name, r.Header.ClientID)
	u.quotas = c.quotaClient
	// The time of a handler that mostly waits for ZooKeeper or for other brokers (route.Waits) does not count.
	u.countsWork = u.quotas.Limited(quota.Request) && !r.route.Waits
	c.transfer.timed.Store(u.countsWork) // the time for reading and writing counts too
	u.startClock()
	return u
}

// BetweenBrokers reports whether a request counts as another broker's, by its listener or its kind.
func (r *Request) BetweenBrokers() bool {
	return r.Listener.Internal || r.route.InterBroker || isInterBrokerTxnRequest(&r.Header) || r.IsBrokerProduce() || r.IsBrokerRead()
}

// IsBrokerProduce reports whether this is a Produce request with which a broker writes records itself, such as dead letters or
// the records that a relay forwards. Any client could use the client id of such requests, so the sender must also have a
// broker's right ClusterAction.
func (r *Request) IsBrokerProduce() bool {
	return r.Header.Key == protocol.Produce && r.Header.ClientID == protocol.RelayClientID && r.AllowsCluster(acl.ClusterAction)
}

// IsBrokerRead reports whether this is a request with which a broker reads back the records that it has written (see IsBrokerProduce),
// or reads records to repair a damaged log. Like a follower, it may read all topics.
func (r *Request) IsBrokerRead() bool {
	isRead := r.Header.Key == protocol.Fetch || r.Header.Key == protocol.ListOffsets || r.Header.Key == protocol.OffsetForLeaderEpoch
	return isRead && r.Header.ClientID == protocol.RelayClientID && r.ServesBrokers() && r.AllowsCluster(acl.ClusterAction)
}

// throttle ends the counting for a request. If the client has exceeded a quota, it delays the reading of the connection's next
// request, writes the throttle time into the response, and returns that time. response is nil if the client gets none.
func (c *conn) throttle(u *usage, response *Response) time.Duration {
	if u.countsWork {
		u.stopClock()
		// Add the connection's time for reading and writing since the last request was counted. This response is not written
		// yet, so its time will count for the next request.
		spent := u.workTime + time.Duration(c.transfer.spent.Swap(0))
		percentOfSecond := 100 * spent.Seconds() // the unit of request_percentage
		u.Throttle(u.quotas.Count(quota.Request, percentOfSecond))
	}
	if u.throttleTime <= 0 {
		return 0
	}
	c.throttledUntil.extend(u.throttleTime)
	c.client.CountThrottled(u.throttleTime)
	if response != nil && response.ThrottleAt > 0 {
		binary.BigEndian.PutUint32(response.Buf[response.ThrottleAt:], uint32(throttleMillis(u.throttleTime)))
	}
	return u.throttleTime
}

// throttleEnd is when a throttled connection may be read again, in Unix nanoseconds, or 0.
type throttleEnd struct{ atomic.Int64 }

// extend keeps the connection from being read for at least d from now.
func (p *throttleEnd) extend(d time.Duration) {
	until := time.Now().Add(d).UnixNano()
	for {
		end := p.Load()
		if end >= until || p.CompareAndSwap(end, until) {
			return
		}
	}
}
