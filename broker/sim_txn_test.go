package broker

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Versions of requests: the last ones without tagged fields, or the only one.
const (
	wireAddPartitions = 2
	wireAddOffsets    = 2
	wireTxnCommit     = 2
	wireEndTxn        = 2
	wireDescribeTxn   = 0

	// Those of version 2 transactions.
	wireProduce2   = 12
	wireTxnCommit2 = 5
	wireEndTxn2    = 5
)

// txnClient is a transactional producer that also commits offsets of a group. One goroutine uses
// it.
type txnClient struct {
	s         *simulation
	id, group string
	timeout   time.Duration // of its transactions
	// retries makes it repeat requests until they get a response, as producers do. Otherwise it ends
	// at the first error after the failpoint.
	retries  bool
	version2 bool

	wire       wire
	ask        int32 // the broker that it asks for others
	producerID int64
	epoch      int16
	sequence   map[protocol.TopicPartition]int32
	ended      *kmsg.EndTxnResponse // of version 2: it has the epoch of the next transaction
}

// version returns the version of a request for the client's transactions.
func (c *txnClient) version(of1, of2 int16) int16 {
	if c.version2 {
		return of2
	}
	return of1
}

func newTxnClient(s *simulation, id, group string) *txnClient {
	return &txnClient{s: s, id: id, group: group, timeout: time.Minute, retries: true, ask: 1, wire: wire{process: s.clients}}
}

// txnPartitions are the partitions in a transaction. With three brokers, each has another leader.
var txnPartitions = []protocol.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}, {Topic: "u", Partition: 2}}

// txnTimeout bounds how long a client retries. It is longer than any fault.
const txnTimeout = 2 * time.Minute

var errGone = errors.New("the client is gone")

// try retries until an attempt succeeds, or fails with an error after which Kafka's producers do
// not retry.
func (c *txnClient) try(what string, attempt func() error) error {
	for deadline := time.Now().Add(txnTimeout); ; time.Sleep(100 * time.Millisecond) {
		err := attempt()
		if err == nil {
			return nil
		}
		var known *kerr.Error
		switch {
		case !c.retries && closed(c.s.failpoint.caused):
			return errGone
		case errors.As(err, &known) && !known.Retriable && known != kerr.ConcurrentTransactions, time.Now().After(deadline):
			return fmt.Errorf("%s: %w", what, err)
		}
		c.s.note("%s of %s: %v", what, c.id, err)
		c.ask = c.ask%int32(len(c.s.brokers)) + 1 // that one may not have heard of what has changed
	}
}

// coordinated sends a request to the coordinator of a key.
func (c *txnClient) coordinated(kind int8, key string, req kmsg.Request, version int16) (kmsg.Response, error) {
	node, err := c.wire.coordinatorOf(c.ask, kind, key)
	if err != nil {
		return nil, err
	}
	return c.wire.ask(node, req, version, 3*time.Second)
}

// init initializes the producer, which fences earlier ones with the same transactional id.
func (c *txnClient) init() error {
	return c.try("InitProducerId", func() error {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &c.id, int32(c.timeout.Milliseconds())
		response, err := c.coordinated(transactionKey, c.id, req, wireInitProducer)
		if err != nil {
			return err
		}
		resp := response.(*kmsg.InitProducerIDResponse)
		if resp.ErrorCode == 0 {
			c.producerID, c.epoch, c.sequence = resp.ProducerID, resp.ProducerEpoch, map[protocol.TopicPartition]int32{}
			c.ended = nil
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func (c *txnClient) addPartitions() error {
	return c.try("AddPartitionsToTxn", func() error {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.id, c.producerID, c.epoch
		for _, p := range txnPartitions {
			topic := kmsg.NewAddPartitionsToTxnRequestTopic()
			topic.Topic, topic.Partitions = p.Topic, []int32{p.Partition}
			if n := len(req.Topics); n > 0 && req.Topics[n-1].Topic == p.Topic {
				req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, p.Partition)
				continue
			}
			req.Topics = append(req.Topics, topic)
		}
		response, err := c.coordinated(transactionKey, c.id, req, wireAddPartitions)
		if err != nil {
			return err
		}
		for _, topic := range response.(*kmsg.AddPartitionsToTxnResponse).Topics {
			for _, p := range topic.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// records returns a request with one batch of two records for a partition.
func (c *txnClient) records(tp protocol.TopicPartition, value string) *kmsg.ProduceRequest {
	b := record.NewBuilder().SetProducer(c.producerID, c.epoch, c.sequence[tp]).SetTransactional(true)
	for range 2 {
		b.Append(time.Now().UnixMilli(), nil, []byte(value))
		c.sequence[tp]++
	}
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = &c.id, -1, 2000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = tp.Topic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = tp.Partition, batch
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return req
}

func (c *txnClient) produce(tp protocol.TopicPartition, value string) error {
	req := c.records(tp, value)
	return c.try("Produce to "+tp.String(), func() error {
		leader, err := c.leader(tp)
		if err != nil {
			return err
		}
		response, err := c.wire.ask(leader, req, c.version(wireProduce, wireProduce2), 3*time.Second)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *txnClient) leader(tp protocol.TopicPartition) (int32, error) {
	found, err := c.wire.leadersOf(c.ask, tp.Topic)
	if err != nil {
		return -1, err
	}
	if found[tp.Partition].leader < 0 {
		return -1, kerr.LeaderNotAvailable
	}
	return found[tp.Partition].leader, nil
}

func (c *txnClient) addOffsets() error {
	return c.try("AddOffsetsToTxn", func() error {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.id, c.producerID, c.epoch, c.group
		response, err := c.coordinated(transactionKey, c.id, req, wireAddOffsets)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	})
}

// commitOffset commits an offset for partition 0 of the simulation's topic.
func (c *txnClient) commitOffset(offset int64) error {
	return c.try("TxnOffsetCommit", func() error {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = c.id, c.group, c.producerID, c.epoch
		topic := kmsg.NewTxnOffsetCommitRequestTopic()
		topic.Topic = simTopic
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Offset = offset
		topic.Partitions = append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
		response, err := c.coordinated(groupKey, c.group, req, c.version(wireTxnCommit, wireTxnCommit2))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *txnClient) end(commit bool) error {
	return c.try("EndTxn", func() error {
		req := kmsg.NewPtrEndTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = c.id, c.producerID, c.epoch, commit
		response, err := c.coordinated(transactionKey, c.id, req, c.version(wireEndTxn, wireEndTxn2))
		if err != nil {
			return err
		}
		resp := response.(*kmsg.EndTxnResponse)
		if c.version2 && resp.ErrorCode == 0 {
			if c.ended != nil && (c.ended.ProducerID != resp.ProducerID || c.ended.ProducerEpoch != resp.ProducerEpoch) {
				c.s.seen.bad("a repeated EndTxn got %+v after %+v", resp, c.ended)
			}
			c.ended = resp
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// fill sends everything that belongs to a transaction.
func (c *txnClient) fill(value string, offset int64) error {
	if c.ended != nil {
		c.producerID, c.epoch, c.sequence, c.ended = c.ended.ProducerID, c.ended.ProducerEpoch, map[protocol.TopicPartition]int32{}, nil
	}
	var steps []func() error
	if !c.version2 {
		steps = append(steps, c.addPartitions)
	}
	for _, p := range txnPartitions {
		steps = append(steps, func() error { return c.produce(p, value) })
	}
	if !c.version2 {
		steps = append(steps, c.addOffsets)
	}
	steps = append(steps, func() error { return c.commitOffset(offset) })
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// described returns the state of the transactional id.
func (c *txnClient) described() (string, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{c.id}
	response, err := c.coordinated(transactionKey, c.id, req, wireDescribeTxn)
	if err != nil {
		return "", err
	}
	state := response.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
	return state.State, kerr.ErrorForCode(state.ErrorCode)
}

// ends returns the end offsets of a partition for both isolation levels.
func (c *txnClient) ends(tp protocol.TopicPartition) (highWatermark, lastStable int64, err error) {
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
		response, err := c.wire.ask(leader, req, wireListOffsets, 2*time.Second)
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

// readCommitted reads all of a partition like a read_committed consumer.
// It fails if the leader's last stable offset is below stable: the high watermark of a new leader
// lags for a moment.
func (c *txnClient) readCommitted(tp protocol.TopicPartition, stable int64) (values []string, err error) {
	leader, err := c.leader(tp)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MinBytes, req.MaxBytes, req.SessionEpoch, req.IsolationLevel = -1, 1, 1<<20, -1, 1
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = tp.Topic
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.PartitionMaxBytes = tp.Partition, -1, 1<<20
	topic.Partitions = append(topic.Partitions, q)
	req.Topics = append(req.Topics, topic)
	response, err := c.wire.ask(leader, req, wireFetch, 3*time.Second)
	if err != nil {
		return nil, err
	}
	p := response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return nil, err
	}
	if p.LastStableOffset < stable {
		return nil, kerr.OffsetNotAvailable
	}
	return committedRecords(p.RecordBatches, p.AbortedTransactions)
}

// committedRecords removes the records of aborted transactions. The list is in ascending order of
// first offsets.
func committedRecords(log []byte, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) (values []string, err error) {
	open := map[int64]bool{} // producers whose transaction here is aborted
	for len(log) > 0 {
		var b record.Batch
		if b, log, err = record.Next(log); err != nil {
			return nil, err
		}
		for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
			open[aborted[0].ProducerID] = true
			aborted = aborted[1:]
		}
		switch {
		case b.IsControl():
			if m, ok, err := record.ParseMarker(b); err != nil {
				return nil, err
			} else if ok && m.Type == record.ControlAbort {
				delete(open, b.ProducerID())
			}
			continue
		case b.IsTransactional() && open[b.ProducerID()]:
			continue
		}
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				return nil, err
			}
			values = append(values, string(slices.Clone(r.Value)))
		}
	}
	return values, nil
}

// committedOffset returns the committed offset of the group. No transaction must be open.
func (c *txnClient) committedOffset() (int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = c.group, true
	topic := kmsg.NewOffsetFetchRequestTopic()
	topic.Topic, topic.Partitions = simTopic, []int32{0}
	req.Topics = append(req.Topics, topic)
	response, err := c.coordinated(groupKey, c.group, req, wireOffsetFetch)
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

// fenced reports whether the error means that another producer has replaced this one.
func fenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}
