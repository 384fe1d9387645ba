package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// addSender asks the coordinators on other brokers to add partitions to version 2 transactions (KIP-890). In
// that version, the leader of a partition sends AddPartitionsToTxn in place of the producer.
//
// A broker handles the requests of one connection one at a time, and each of these requests waits
// for a replicated write. There are therefore several connections to each coordinator, with one
// request in flight on each. Transactions that arrive while all are busy share the next request.
//
// WriteTxnMarkers requests do not use these connections. An AddPartitionsToTxn may have to wait until markers are written, so the
// markers must not queue up behind it.
type addSender struct {
	sender  peer.Sender
	timeout time.Duration
	tasks   async.Group
	batcher peer.Batcher[*pendingAdd] // queues transactions by broker; for a free connection it calls takeAdds, and then send
}

// pendingAdd is one transaction in a request.
type pendingAdd struct {
	txn        kmsg.AddPartitionsToTxnRequestTransaction
	partitions int // the number of its partitions
	size       int // an upper bound of its bytes in the request

	done chan struct{} // closed when resp or err is set
	resp kmsg.Response
	err  error
}

func newAddSender(sender peer.Sender, timeout time.Duration) *addSender {
	s := &addSender{sender: sender, timeout: timeout}
	s.batcher = peer.Batcher[*pendingAdd]{
		Tasks: &s.tasks, Purpose: peer.ForAddPartitions, Connections: peer.AddPartitionsConnections, Take: takeAdds, Send: s.send,
	}
	return s
}

// add asks the coordinator on a broker once, and sets the Err of each partition. A returned error
// applies to all partitions. It wraps kerr.NetworkException if there is no response.
func (s *addSender) add(ctx context.Context, broker int32, id string, producerID int64, epoch int16, partitions []Verified) error {
	const perTransaction = 32 // bytes for the fixed fields
	a := &pendingAdd{
		txn:        requestTransaction(id, producerID, epoch, partitions),
		partitions: len(partitions),
		size:       perTransaction + len(id),
		done:       make(chan struct{}),
	}
	for _, p := range partitions {
		a.size += markerSize(p.TopicPartition) // the partition's size in a WriteTxnMarkers request, which is also an upper bound here
	}
	if queued := s.batcher.Add(broker, a); !queued {
		return errNotAvailable // the sender has stopped
	}
	if async.Wait(ctx, a.done) != nil {
		s.batcher.Remove(broker, func(other *pendingAdd) bool { return other == a }) // unless it was sent already
		return kerr.NetworkException
	}
	if a.err != nil {
		// Include the cause only as text. It may wrap one of Kafka's errors, which callers would
		// mistake for the coordinator's answer.
		return fmt.Errorf("no response from the coordinator on broker %d: %v: %w", broker, a.err, kerr.NetworkException)
	}
	return readVerified(a.resp.(*kmsg.AddPartitionsToTxnResponse), id, partitions)
}

func (s *addSender) send(ctx context.Context, to peer.Target, batch []*pendingAdd) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	for _, a := range batch {
		req.Transactions = append(req.Transactions, a.txn)
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	resp, err := s.sender.Send(ctx, to, req)
	for _, a := range batch {
		a.resp = resp
		a.err = err
		close(a.done)
	}
}

// takeAdds chooses the transactions of the next request, and returns those that go on waiting as rest. The request has the same size
// limits as a WriteTxnMarkers request. It has each transactional id at most once, because the response identifies a transaction
// only by that id.
func takeAdds(waiting []*pendingAdd) (batch, rest []*pendingAdd) {
	partitions, size := 0, 0
	ids := map[string]bool{}
	rest = waiting[:0]
	for _, a := range waiting {
		isFull := partitions >= maxMarkers || size >= maxMarkerBytes
		if isFull || ids[a.txn.TransactionalID] {
			rest = append(rest, a)
			continue
		}
		ids[a.txn.TransactionalID] = true
		partitions += a.partitions
		size += a.size
		batch = append(batch, a)
	}
	clear(waiting[len(rest):])
	return batch, rest
}
