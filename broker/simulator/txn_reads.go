package simulator

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Described returns the state of the transactional id.
func (c *TxnClient) Described() (string, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{c.ID}
	response, err := c.coordinated(TransactionKey, c.ID, req, describeTxnVersion)
	if err != nil {
		return "", err
	}
	state := response.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
	return state.State, kerr.ErrorForCode(state.ErrorCode)
}

// Ends returns the end offsets of a partition for both isolation levels.
func (c *TxnClient) Ends(tp protocol.TopicPartition) (highWatermark, lastStable int64, err error) {
	leader, err := c.leader(tp)
	if err != nil {
		return 0, 0, err
	}
	var found [2]int64
	for level := range found {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID, req.IsolationLevel = -1, int8(level)
		topic := kmsg.NewListOffsetsRequestTopic()
		topic.Topic = tp.Topic
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = tp.Partition, -1
		topic.Partitions = append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
		response, err := c.Wire.Ask(leader, req, listOffsetsVersion, 2*time.Second)
		if err != nil {
			return 0, 0, err
		}
		got := response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
			return 0, 0, err
		}
		found[level] = got.Offset
	}
	return found[0], found[1], nil
}

// ReadCommitted reads all of a partition like a read_committed consumer.
// It fails if the leader's last stable offset is below stable: the high watermark of a new leader
// lags for a moment.
func (c *TxnClient) ReadCommitted(tp protocol.TopicPartition, stable int64) (values []string, err error) {
	leader, err := c.leader(tp)
	if err != nil {
		return nil, err
	}
	for from := int64(0); ; { // a response ends with its segment
		p, err := c.fetchCommitted(leader, tp, from)
		if err != nil {
			return nil, err
		}
		if p.LastStableOffset < stable {
			return nil, kerr.OffsetNotAvailable
		}
		some, next, err := committedRecords(p.RecordBatches, p.AbortedTransactions)
		values = append(values, some...)
		if err != nil || next <= from || next >= p.LastStableOffset {
			return values, err
		}
		from = next
	}
}

func (c *TxnClient) fetchCommitted(leader int32, tp protocol.TopicPartition, from int64) (*kmsg.FetchResponseTopicPartition, error) {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MinBytes, req.MaxBytes, req.SessionEpoch, req.IsolationLevel = -1, 1, 1<<20, -1, 1
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = tp.Topic
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.PartitionMaxBytes = tp.Partition, -1, 1<<20
	q.FetchOffset = from
	topic.Partitions = append(topic.Partitions, q)
	req.Topics = append(req.Topics, topic)
	response, err := c.Wire.Ask(leader, req, FetchVersion, 3*time.Second)
	if err != nil {
		return nil, err
	}
	p := &response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// committedRecords removes the records of aborted transactions. The list is in ascending order of
// first offsets. next is the offset after the last batch.
func committedRecords(
	log []byte, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction,
) (values []string, next int64, err error) {
	open := map[int64]bool{} // producers whose transaction here is aborted
	for len(log) > 0 {
		var b record.Batch
		if b, log, err = record.Next(log); err != nil {
			return nil, 0, err
		}
		next = b.NextOffset()
		for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
			open[aborted[0].ProducerID] = true
			aborted = aborted[1:]
		}
		switch {
		case b.IsControl():
			if m, ok, err := record.ParseMarker(b); err != nil {
				return nil, 0, err
			} else if ok && m.Type == record.ControlAbort {
				delete(open, b.ProducerID())
			}
			continue
		case b.IsTransactional() && open[b.ProducerID()]:
			continue
		}
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				return nil, 0, err
			}
			values = append(values, string(slices.Clone(r.Value)))
		}
	}
	return values, next, nil
}

// CommittedOffset returns the committed offset of the group. No transaction must be open.
func (c *TxnClient) CommittedOffset() (int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = c.Group, true
	topic := kmsg.NewOffsetFetchRequestTopic()
	topic.Topic, topic.Partitions = MainTopic, []int32{0}
	req.Topics = append(req.Topics, topic)
	response, err := c.coordinated(GroupKey, c.Group, req, offsetFetchVersion)
	if err != nil {
		return 0, err
	}
	resp := response.(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}
