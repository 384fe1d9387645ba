package controller

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// outbox queues the controller's updates for one broker, and sends them. It is the counterpart of Kafka's RequestSendThread.
//
// The controller's event loop adds updates. It never waits for the network, because mu is held only while updates are added or
// taken. One goroutine sends one request at a time and waits for the response. If a request fails, its updates are queued
// again, except where newer ones exist. A broker that registers again gets a new outbox, because it needs the states of all
// partitions again.
type outbox struct {
	broker  int32
	header  updatemetadata.Header // with the broker epoch of the registration
	sender  peer.Sender
	backoff time.Duration
	report  func(brokerResponse) // passes a response to the loop
	logger  *slog.Logger
	wake    chan struct{}
	cancel  context.CancelFunc
	failing atomic.Bool // the last request has had no response

	mu       sync.Mutex
	updates  pendingUpdates
	brokers  *brokerSet // the live brokers, which requests list
	endpoint cluster.Endpoint
}

// start starts the goroutine, in wg. It runs until ctx ends or close is called.
func (o *outbox) start(ctx context.Context, wg *sync.WaitGroup) {
	ctx, o.cancel = context.WithCancel(ctx)
	o.wake = make(chan struct{}, 1)
	wg.Go(func() { o.run(ctx) })
}

// close stops the goroutine without waiting for it.
func (o *outbox) close() { o.cancel() }

func (o *outbox) add(change func(updates *pendingUpdates)) {
	o.mu.Lock()
	change(&o.updates)
	o.mu.Unlock()
	async.Signal(o.wake)
}

func (o *outbox) setBrokers(set *brokerSet, endpoint cluster.Endpoint) {
	o.add(func(updates *pendingUpdates) {
		o.brokers = set
		o.endpoint = endpoint
		updates.brokersChanged = true
	})
}

func (o *outbox) pendingPartitions() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.updates.states.partitions
}

func (o *outbox) run(ctx context.Context) {
	for {
		o.mu.Lock()
		b := o.updates.take()
		brokers := o.brokers
		endpoint := o.endpoint
		o.mu.Unlock()
		if b.kind == kindNone {
			if async.Wait(ctx, o.wake) != nil {
				return
			}
			continue
		}
		to := peer.Target{Broker: o.broker, Purpose: peer.FromController, Endpoint: endpoint, Epoch: o.header.BrokerEpoch}
		req := b.request(o.header, brokers)
		begin := time.Now()
		resp, err := o.sender.Send(ctx, to, req)
		if err == nil {
			o.handleResponse(b, resp, begin)
			continue
		}
		if ctx.Err() != nil || errors.Is(err, peer.ErrStopped) {
			return
		}
		if !o.failing.Load() { // log only the first of a series of failures
			o.failing.Store(true)
			o.logger.Warn("cannot reach a broker; retrying until it responds or its registration ends", "broker", o.broker, "err", err)
		}
		o.mu.Lock()
		o.updates.putBack(b)
		o.mu.Unlock()
		if async.Sleep(ctx, o.backoff) != nil {
			return
		}
	}
}

// handleResponse records that a batch was delivered, logs the errors in the response, and reports it to the loop. begin is
// when the request was sent.
func (o *outbox) handleResponse(b updateBatch, resp kmsg.Response, begin time.Time) {
	o.mu.Lock()
	o.updates.delivered(b, resp, begin)
	o.mu.Unlock()
	r := b.readResponse(o.broker, o.header, resp)
	r.afterFailure = o.failing.Swap(false)
	if r.errorCode != 0 {
		o.logger.Warn("a broker rejected the controller's request", "broker", o.broker,
			"request", requestName(b.kind), "err", kerr.ErrorForCode(r.errorCode))
	} else if tp, code, n := r.failedPartitions(); n > 0 {
		o.logger.Warn(failureMessage(code), "broker", o.broker,
			"request", requestName(b.kind), "partitions", n, "first partition", tp.String(), "err", kerr.ErrorForCode(code))
	}
	o.report(r)
}

func failureMessage(code int16) string {
	if code == kerr.KafkaStorageError.Code {
		return "a broker reported some replicas as offline: their log directory has failed, " +
			"or they have lost records and let others lead; see that broker's log"
	}
	return "a broker reported errors for some partitions of the controller's request; see that broker's log"
}
