package api

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/txn"
)

// firstBatched is the first version of AddPartitionsToTxn with several transactions.
const firstBatched = 4

// addPartitionsToTxn adds partitions to transactions. Producers send the request versions below firstBatched, with one transaction.
//
// The later versions come from the leaders of partitions, and can have several transactions (KIP-890). A leader either only verifies
// that the producer has added the partitions (VerifyOnly), or adds them for the producer (with transaction.version 2).
func (h *txnHandlers) addPartitionsToTxn(
	ctx context.Context, r *server.Request, req *kmsg.AddPartitionsToTxnRequest, resp *kmsg.AddPartitionsToTxnResponse,
) error {
	version := r.Header.Version
	if version >= firstBatched {
		if err := clusterError(r, acl.ClusterAction); err != nil { // only brokers send these versions
			resp.ErrorCode = h.codes.of(err)
			return nil
		}
		// Gracchus brokers also use this request to ask each other about transactions. Such an inquiry is in a tagged field.
		if inquiry, found := txn.ReadInquiry(req); found {
			txn.WriteAnswer(resp, h.coordinators.Transactions.Answer(ctx, inquiry))
			return nil
		}
		var err error
		resp.Transactions, err = h.addToTransactions(ctx, r, req.Transactions)
		return err
	}
	// Convert the request of a producer to the batched layout, and its result back.
	one := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: req.TransactionalID,
		ProducerID:      req.ProducerID,
		ProducerEpoch:   req.ProducerEpoch,
	}
	for i := range req.Topics {
		one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(req.Topics[i]))
	}
	results, err := h.addToTransactions(ctx, r, []kmsg.AddPartitionsToTxnRequestTransaction{one})
	if err != nil {
		return err
	}
	t := &results[0]
	for i := range t.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topics[i].Topic}
		for _, p := range t.Topics[i].Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return nil
}

// addToTransactions handles the transactions of a request. Verifying is done at once. Adding must wait for a write to the
// coordinator's log, so all additions are started first and then awaited together.
//
// The function returns an error only if ctx ends. If the broker begins to stop, the unfinished additions get NOT_COORDINATOR.
func (h *txnHandlers) addToTransactions(
	ctx context.Context, r *server.Request, list []kmsg.AddPartitionsToTxnRequestTransaction,
) ([]kmsg.AddPartitionsToTxnResponseTransaction, error) {
	outcomes := make([][]txn.Verified, len(list))
	var adding []int // the indexes in list of the transactions that add partitions
	for i := range list {
		t := &list[i]
		var valid bool
		outcomes[i], valid = h.checkPartitions(r, t)
		switch {
		case !valid: // checkPartitions has set the errors
		case t.VerifyOnly:
			setErrors(outcomes[i], nil) // clear the errors; Verify then sets one for each partition that is not in the transaction
			if err := h.txns.Verify(t.TransactionalID, t.ProducerID, t.ProducerEpoch, outcomes[i]); err != nil {
				setErrors(outcomes[i], err)
			}
		default:
			setErrors(outcomes[i], kerr.NotCoordinator) // this stays the response if the broker stops before there is a result
			adding = append(adding, i)
		}
	}
	if len(adding) > 0 {
		if err := h.addAndWait(ctx, r, list, adding, outcomes); err != nil {
			return nil, err
		}
	}
	out := make([]kmsg.AddPartitionsToTxnResponseTransaction, len(list))
	for i := range list {
		out[i] = h.addResults(r.Header.Version, &list[i], outcomes[i])
	}
	return out, nil
}

// addAndWait adds the partitions of list[i] for each index i in adding, and stores the result in outcomes[i].
func (h *txnHandlers) addAndWait(
	ctx context.Context, r *server.Request, list []kmsg.AddPartitionsToTxnRequestTransaction, adding []int, outcomes [][]txn.Verified,
) error {
	type added struct {
		transaction int
		err         error
	}
	results := make(chan added, len(list))
	_, err := awaitError(ctx, r, func(respond func(error)) {
		var done atomic.Int32 // the last result ends the wait
		for _, i := range adding {
			h.addPartitions(r.Header.Version, &list[i], outcomes[i], func(err error) {
				results <- added{transaction: i, err: err}
				if int(done.Add(1)) == len(adding) {
					respond(nil)
				}
			})
		}
	})
	if err != nil {
		return err
	}
	for range len(results) { // take only the results that have arrived; some are missing if the broker stops
		result := <-results
		setErrors(outcomes[result.transaction], result.err)
	}
	return nil
}

// checkPartitions returns the partitions of a transaction. If a partition is not authorized or does not exist, it gets that
// error, and valid is false. All other partitions get OPERATION_NOT_ATTEMPTED, which the caller replaces if valid is true.
func (h *txnHandlers) checkPartitions(
	r *server.Request, t *kmsg.AddPartitionsToTxnRequestTransaction,
) (outcomes []txn.Verified, valid bool) {
	view := h.view.Snapshot()
	valid = true
	mayWrite, refusal := h.authorizeAdd(r, r.Header.Version, t)
	for i := range t.Topics {
		topic := &t.Topics[i]
		for _, n := range topic.Partitions {
			v := txn.Verified{TopicPartition: protocol.TopicPartition{Topic: topic.Topic, Partition: n}, Err: kerr.OperationNotAttempted}
			if refusal != nil {
				valid = false
				v.Err = refusal
			} else if !mayWrite[i] {
				valid = false
				v.Err = kerr.TopicAuthorizationFailed
			} else if _, exists := view.Partition(v.TopicPartition); !exists {
				valid = false
				v.Err = kerr.UnknownTopicOrPartition
			}
			outcomes = append(outcomes, v)
		}
	}
	return outcomes, valid && refusal == nil // a refusal counts even if the transaction lists no partition
}

// addPartitions asks the coordinator to add partitions that checkPartitions has accepted. If the coordinator is busy with the same
// transactional id, AddPartitionsForBroker gives up sooner than AddPartitions, so that it does not hold up the other transactions in
// the broker's request.
func (h *txnHandlers) addPartitions(
	version int16, t *kmsg.AddPartitionsToTxnRequestTransaction, outcomes []txn.Verified, respond func(error),
) {
	partitions := make([]protocol.TopicPartition, len(outcomes))
	for i := range outcomes {
		partitions[i] = outcomes[i].TopicPartition
	}
	if version >= firstBatched {
		h.txns.AddPartitionsForBroker(t.TransactionalID, t.ProducerID, t.ProducerEpoch, partitions, respond)
	} else {
		h.txns.AddPartitions(t.TransactionalID, t.ProducerID, t.ProducerEpoch, partitions, respond)
	}
}

func setErrors(outcomes []txn.Verified, err error) {
	for i := range outcomes {
		outcomes[i].Err = err
	}
}

// addResults returns the response for one transaction. outcomes has its partitions in the order of the request.
func (h *txnHandlers) addResults(
	version int16, t *kmsg.AddPartitionsToTxnRequestTransaction, outcomes []txn.Verified,
) kmsg.AddPartitionsToTxnResponseTransaction {
	out := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: t.TransactionalID}
	next := 0
	for i := range t.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topics[i].Topic}
		for _, n := range t.Topics[i].Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{
				Partition: n, ErrorCode: h.codes.transactionCode(version, outcomes[next].Err),
			})
			next++
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// authorizeAdd decides which topics the sender is allowed to add. mayWrite has an element for each of t.Topics. If the sender has no
// right to the transactional id, refusal is the error for all partitions. A producer must not add internal topics. A broker is
// allowed every topic, because addPartitionsToTxn has already checked its ACL for ClusterAction.
func (h *txnHandlers) authorizeAdd(
	r *server.Request, version int16, t *kmsg.AddPartitionsToTxnRequestTransaction,
) (mayWrite []bool, refusal error) {
	mayWrite = make([]bool, len(t.Topics))
	if version >= firstBatched {
		for i := range mayWrite {
			mayWrite[i] = true
		}
		return mayWrite, nil
	}
	if !authorizeOne(r, acl.Write, acl.TransactionalID, t.TransactionalID) {
		return nil, kerr.TransactionalIDAuthorizationFailed
	}
	var names []string
	for i := range t.Topics {
		if !coordinators.IsInternalTopic(t.Topics[i].Topic) {
			names = append(names, t.Topics[i].Topic)
		}
	}
	allowed := r.Authorize(acl.Write, acl.Topic, names...)
	n := 0 // allowed has a decision for each of names, and n is the index of the next one
	for i := range t.Topics {
		if !coordinators.IsInternalTopic(t.Topics[i].Topic) {
			mayWrite[i] = allowed.Allows(n)
			n++
		}
	}
	return mayWrite, nil
}
