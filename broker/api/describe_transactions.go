package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *txnHandlers) describeTransactions(
	_ context.Context, r *server.Request, req *kmsg.DescribeTransactionsRequest, resp *kmsg.DescribeTransactionsResponse,
) error {
	allowed := r.Authorize(acl.Describe, acl.TransactionalID, req.TransactionalIDs...)
	for i, id := range req.TransactionalIDs {
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: kerr.TransactionalIDAuthorizationFailed.Code}
		if allowed.Allows(i) {
			out = h.describeTransaction(id)
		}
		topicName := func(t *kmsg.DescribeTransactionsResponseTransactionStateTopic) string { return t.Topic }
		visible := authorizeAll(r, acl.Describe, acl.Topic, out.Topics, topicName)
		out.Topics = allowedOf(out.Topics, visible)
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return nil
}

func (h *txnHandlers) describeTransaction(id string) kmsg.DescribeTransactionsResponseTransactionState {
	out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
	d, err := h.txns.Describe(id)
	if err != nil {
		out.ErrorCode = h.codes.of(err)
		return out
	}
	out.State = d.State.String()
	out.ProducerID = d.ProducerID
	out.ProducerEpoch = d.Epoch
	out.TimeoutMillis = d.TimeoutMS
	out.StartTimestamp = d.StartMS
	// The partitions are sorted by topic, so a new entry begins whenever the topic changes.
	for _, tp := range d.Partitions {
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != tp.Topic {
			out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: tp.Topic})
		}
		topic := &out.Topics[len(out.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return out
}
