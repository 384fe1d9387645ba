package peer

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Send sends a request and waits for the response. It sets the request's version as Kafka 3.9 does between brokers: most versions
// are fixed. AlterPartition, AllocateProducerIds, AddPartitionsToTxn and the requests to share coordinators negotiate theirs with
// ApiVersions. If the caller has already set an older version in req, Send keeps it.
//
// Requests to the same target are sent, and get their responses, in the order of the calls. If ctx
// ends, the response is dropped, but the connection stays open. Send does not retry. After
// an error it is unknown whether the broker has executed the request, except for
// ErrQueueFull, ErrUnknownBroker and errors of dialing. The caller checks error codes in
// the response. After an error req may still be in use, and must not be changed.
//
// A host that is down, or a stopped process, does not respond, although its connections may stay open. Send therefore gives up with
// ErrGone when the broker leaves the cluster, or stops responding to this broker's probes (see package failover). Unless the target
// has an Endpoint, Send also gives up if the view changes and then shows the network path to the broker as broken.
func (p *Pool) Send(ctx context.Context, to Target, req kmsg.Request) (kmsg.Response, error) {
	endpoint, err := p.resolve(to)
	if err != nil {
		return nil, err
	}
	l, stopped, err := p.link(linkKey{to.Broker, to.Purpose})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // so that the link drops the request if it is still queued when Send returns
	c := &call{ctx: ctx, req: req, target: to, endpoint: endpoint, done: make(chan outcome, 1)}
	select {
	case l.queue <- c:
	default:
		return nil, fmt.Errorf("%s to broker %d: %w", kmsg.NameForKey(req.Key()), to.Broker, ErrQueueFull)
	}
	l.silence.Sent() // lets fail-over notice a broker that leaves requests without a response
	return p.awaitResponse(l, c, stopped)
}

// SendToController sends a request to the controller. The caller gets the controller's
// broker id from the view.
func (p *Pool) SendToController(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	return p.Send(ctx, Target{Broker: broker, Purpose: ForController}, req)
}

// awaitResponse waits for the outcome of a queued call. stopped is closed when the pool stops.
//
// Giving up on a broken network path helps only if the caller can then find another target, such as a new leader. So the path is checked
// only after the view has changed, and only for a caller that takes its targets from the view.
func (p *Pool) awaitResponse(l *link, c *call, stopped <-chan struct{}) (kmsg.Response, error) {
	to := c.target
	addressFromView := to.Endpoint == (cluster.Endpoint{})
	pathIsBroken := false
	for {
		isAvailable, changed := p.availability(to)
		if !isAvailable || pathIsBroken {
			async.Signal(l.brokerGone) // makes the link close its connection
			return nil, fmt.Errorf("%s to broker %d: %w", kmsg.NameForKey(c.req.Key()), to.Broker, ErrGone)
		}
		select {
		case o := <-c.done:
			if o.err == nil {
				l.silence.Responded()
			}
			return o.resp, o.err
		case <-c.ctx.Done():
			return nil, c.ctx.Err()
		case <-stopped:
			return nil, ErrStopped
		case <-changed:
			pathIsBroken = addressFromView && p.view.Snapshot().Links().IsBroken(p.cfg.BrokerID, to.Broker)
		}
	}
}

// availability reports whether a target is in the cluster and responds to probes. It also returns a channel that is closed when
// that may have changed, or nil if the target is this broker. A target with an endpoint counts as in the cluster, because the
// controller knows brokers before they are in the view.
func (p *Pool) availability(to Target) (isAvailable bool, changed <-chan struct{}) {
	if to.Broker == p.cfg.BrokerID {
		return true, nil
	}
	s := p.view.Snapshot()
	_, registered := s.Broker(to.Broker)
	inCluster := registered || to.Endpoint != (cluster.Endpoint{})
	return inCluster && !slices.Contains(s.SilentBrokers(), to.Broker), s.Replaced()
}
