package txn

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
)

// addSender asks the coordinators on other brokers to add partitions to version 2 transactions.
//
// A broker handles the requests of a connection one at a time, and each of these waits for a
// replicated write. So there are several connections to each coordinator, with one request in flight
// on each. Transactions that come while all are busy share the next request. The connections are not
// those of the markers, because a request may wait for markers.
//
// Concurrency: mu guards queues. Each busy connection has one goroutine.
type addSender struct {
	sender  coordinator.Sender
	timeout time.Duration

	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	mu     sync.Mutex
	queues map[int32]*addQueue // by coordinator; only while a connection is busy
}

// addQueue has the transactions that wait for a connection to one coordinator.
type addQueue struct {
	waiting []*pendingAdd
	busy    [peer.AddPartitionsConnections]bool
}

// pendingAdd is one transaction in a request.
type pendingAdd struct {
	txn        kmsg.AddPartitionsToTxnRequestTransaction
	partitions int
	size       int // an upper bound of its bytes in the request

	done chan struct{} // closed when resp or err is set
	resp *kmsg.AddPartitionsToTxnResponse
	err  error
}

func newAddSender(sender coordinator.Sender, timeout time.Duration) *addSender {
	s := &addSender{sender: sender, timeout: timeout, queues: map[int32]*addQueue{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// stop returns when all goroutines have ended.
func (s *addSender) stop() {
	s.mu.Lock()
	s.cancel() // with mu held, so that enqueue starts no goroutine afterwards
	s.mu.Unlock()
	s.background.Wait()
}

// add asks the coordinator on a broker once, and sets the Err of each partition. An error is about all
// partitions. It wraps kerr.NetworkException if there is no response.
func (s *addSender) add(ctx context.Context, broker int32, id string, producerID int64, epoch int16, partitions []Verified) error {
	const perTransaction = 32
	a := &pendingAdd{txn: requestTransaction(id, producerID, epoch, partitions), partitions: len(partitions), size: perTransaction + len(id), done: make(chan struct{})}
	for _, p := range partitions {
		a.size += markerSize(p.TopicPartition)
	}
	if !s.enqueue(broker, a) {
		return errNotAvailable
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		s.withdraw(broker, a)
		return kerr.NetworkException
	}
	if a.err != nil {
		// The cause is only text. It may wrap another of Kafka's errors, which is not the coordinator's.
		return fmt.Errorf("no response from the coordinator on broker %d: %v: %w", broker, a.err, kerr.NetworkException)
	}
	return readVerified(a.resp, id, partitions)
}

// enqueue queues a transaction, and uses a connection that is free. It returns false after stop.
func (s *addSender) enqueue(broker int32, a *pendingAdd) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	q := s.queues[broker]
	if q == nil {
		q = &addQueue{}
		s.queues[broker] = q
	}
	q.waiting = append(q.waiting, a)
	if n := slices.Index(q.busy[:], false); n >= 0 {
		q.busy[n] = true
		batch := q.take()
		s.background.Go(func() { s.send(broker, q, n, batch) })
	}
	return true
}

// withdraw removes a transaction whose client has gone, unless it was sent already.
func (s *addSender) withdraw(broker int32, a *pendingAdd) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.queues[broker]; q != nil {
		q.waiting = slices.DeleteFunc(q.waiting, func(other *pendingAdd) bool { return other == a })
	}
}

// send sends requests on connection n until the queue is empty.
func (s *addSender) send(broker int32, q *addQueue, n int, batch []*pendingAdd) {
	for len(batch) > 0 {
		s.sendRequest(peer.Target{Broker: broker, Purpose: peer.ForAddPartitions + peer.Purpose(n)}, batch)
		s.mu.Lock()
		if batch = q.take(); len(batch) == 0 {
			if q.busy[n] = false; !slices.Contains(q.busy[:], true) {
				delete(s.queues, broker)
			}
		}
		s.mu.Unlock()
	}
}

func (s *addSender) sendRequest(to peer.Target, batch []*pendingAdd) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	for _, a := range batch {
		req.Transactions = append(req.Transactions, a.txn)
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
	defer cancel()
	resp, err := s.sender.Send(ctx, to, req)
	for _, a := range batch {
		if a.err = err; err == nil {
			a.resp = resp.(*kmsg.AddPartitionsToTxnResponse)
		}
		close(a.done)
	}
}

// take removes the transactions of the next request from the queue. The request has the limits of
// one with markers. It has each transactional id once, because the response names nothing else.
func (q *addQueue) take() (batch []*pendingAdd) {
	partitions, size := 0, 0
	ids := map[string]bool{}
	q.waiting = slices.DeleteFunc(q.waiting, func(a *pendingAdd) bool {
		if partitions >= maxMarkers || size >= maxMarkerBytes || ids[a.txn.TransactionalID] {
			return false
		}
		ids[a.txn.TransactionalID] = true
		partitions, size = partitions+a.partitions, size+a.size
		batch = append(batch, a)
		return true
	})
	return batch
}
