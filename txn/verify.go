package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Verifier is used by a partition leader before it appends transactional records. It asks the coordinator of the transactional
// id, which can be on another broker, to verify that the partitions are in the transaction (KIP-890, part one), or to add them
// (part two). Both Verify and Add take the partitions as a list of the type Verified, and put each result into its field Err.
type Verifier struct {
	brokerID int32
	local    *Coordinator
	client   coordinator.Client
	retry    AddRetry
}

// AddRetry says how Add tries again while the previous transaction is being completed.
type AddRetry struct {
	Backoff time.Duration // add.partitions.to.txn.retry.backoff.ms: from one attempt to the next
	// Max (add.partitions.to.txn.retry.backoff.max.ms) is the time for all attempts. NewVerifier
	// raises it to at least maxWait, the time for which a request waits at the coordinator.
	Max time.Duration
}

// NewVerifier returns the verifier of the broker with this id and this coordinator.
func NewVerifier(brokerID int32, local *Coordinator, retry AddRetry) *Verifier {
	retry = AddRetry{Backoff: max(retry.Backoff, time.Millisecond), Max: max(retry.Max, maxWait)}
	client := coordinator.Client{
		Topic:   protocol.TransactionStateTopic,
		View:    local.markers.view,
		Sender:  local.markers.sender,
		Purpose: peer.ForTransactions,
		Timeout: local.settings.RequestTimeout,
	}
	return &Verifier{brokerID: brokerID, local: local, retry: retry, client: client}
}

const maxPartitionsPerRequest = 1000

// Verify sets the Err of each partition that is not in the transaction, or that could not be
// verified. id is the transactional id. The errors are kerr.TransactionAbortable, those of Coordinator.Verify, and
// kerr.NetworkException if the coordinator does not respond.
func (v *Verifier) Verify(ctx context.Context, id string, producerID int64, epoch int16, partitions []Verified) {
	moveDeadline := time.Now().Add(maxMoveWait)
	for chunk := range slices.Chunk(partitions, maxPartitionsPerRequest) {
		v.followCoordinator(ctx, moveDeadline, chunk, func() error { return v.verifyOnce(ctx, id, producerID, epoch, chunk) })
	}
}

const (
	// maxMoveWait is how long a request waits for a coordinator that moves to another broker.
	// Waiting is better than an error, after which a producer may pause for much longer than the
	// move takes.
	maxMoveWait = 2 * time.Second
	moveRetry   = 20 * time.Millisecond
)

// followCoordinator repeats an attempt while the coordinator moves or loads, until the deadline. If
// the last attempt returns an error, that error is set on all partitions.
func (v *Verifier) followCoordinator(ctx context.Context, deadline time.Time, partitions []Verified, attempt func() error) {
	for {
		view := v.client.View.Snapshot()
		if err := attempt(); err != nil {
			setErrors(partitions, err)
		}
		if _, exists := view.Topic(protocol.TransactionStateTopic); !exists {
			return // there is no coordinator to wait for
		}
		if !isMoving(partitions[0].Err) { // a coordinator's move gives all partitions the same error
			return
		}
		if !time.Now().Before(deadline) {
			return
		}
		if err := view.Sleep(ctx, moveRetry); err != nil { // ends early if new metadata arrives
			return
		}
		setErrors(partitions, nil)
	}
}

func setErrors(partitions []Verified, err error) {
	for i := range partitions {
		partitions[i].Err = err
	}
}

func isMoving(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress) ||
		errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NetworkException)
}

// verifyOnce makes one attempt. It calls the coordinator directly if that is on this broker.
func (v *Verifier) verifyOnce(ctx context.Context, id string, producerID int64, epoch int16, partitions []Verified) error {
	if broker, err := v.client.Find(id); err == nil && broker == v.brokerID {
		return v.local.Verify(id, producerID, epoch, partitions)
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Transactions = append(req.Transactions, requestTransaction(id, producerID, epoch, partitions))
	req.Transactions[0].VerifyOnly = true
	// A connection carries one request at a time, so spread the requests over several. Each Purpose has its own connection, and the
	// values from ForTransactions on are reserved for this.
	connection := rand.IntN(v.local.connections)
	client := v.client
	client.Purpose = peer.ForTransactions + peer.Purpose(connection)
	resp, err := client.Send(ctx, id, req)
	if err != nil {
		return err
	}
	return readVerified(resp.(*kmsg.AddPartitionsToTxnResponse), id, partitions)
}

func requestTransaction(id string, producerID int64, epoch int16, partitions []Verified) kmsg.AddPartitionsToTxnRequestTransaction {
	t := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch}
	for _, p := range partitions {
		if n := len(t.Topics); n == 0 || t.Topics[n-1].Topic != p.Topic {
			t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: p.Topic})
		}
		topic := &t.Topics[len(t.Topics)-1]
		topic.Partitions = append(topic.Partitions, p.Partition)
	}
	return t
}

// readVerified sets the Err of each partition from the response of another coordinator. A partition
// that the response lacks gets kerr.NetworkException, because its state is unknown.
func readVerified(resp *kmsg.AddPartitionsToTxnResponse, id string, partitions []Verified) error {
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	codes := map[protocol.TopicPartition]int16{}
	for _, t := range resp.Transactions {
		if t.TransactionalID != id {
			continue
		}
		for _, topic := range t.Topics {
			for _, p := range topic.Partitions {
				codes[protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.ErrorCode
			}
		}
	}
	for i := range partitions {
		code, known := codes[partitions[i].TopicPartition]
		partitions[i].Err = kerr.ErrorForCode(code)
		if !known {
			partitions[i].Err = kerr.NetworkException
		}
	}
	return nil
}
