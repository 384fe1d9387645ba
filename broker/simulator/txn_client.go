package simulator

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Versions of requests: the last ones without tagged fields, or the only one.
const (
	addPartitionsVersion = 2
	addOffsetsVersion    = 2
	txnCommitVersion     = 2
	endTxnVersion        = 2
	describeTxnVersion   = 0

	// Those of version 2 transactions.
	produceVersionOfTxn2   = 12
	txnCommitVersionOfTxn2 = 5
	endTxnVersionOfTxn2    = 5
)

// TxnClient is a transactional producer that also commits offsets of a group. One goroutine uses
// it.
type TxnClient struct {
	cluster   *Cluster
	ID, Group string
	Timeout   time.Duration // of its transactions
	// Retries makes it repeat requests until they get a response, as producers do. Otherwise it ends
	// at the first error after the failpoint.
	Retries  bool
	Version2 bool // it uses version 2 of the transaction protocol (KIP-890)

	Wire       *Wire
	Asks       int32 // the broker that it asks for leaders and coordinators
	producerID int64
	Epoch      int16
	sequence   map[protocol.TopicPartition]int32
	ended      *kmsg.EndTxnResponse // with Version2, the last response to EndTxn; it has the epoch of the next transaction
}

// version returns the version of a request for the client's transactions.
func (c *TxnClient) version(of1, of2 int16) int16 {
	if c.Version2 {
		return of2
	}
	return of1
}

// NewTxnClient returns a client with a transactional id. It commits the offsets of this group.
func NewTxnClient(c *Cluster, id, group string) *TxnClient {
	return &TxnClient{cluster: c, ID: id, Group: group, Timeout: time.Minute, Retries: true, Asks: 1, Wire: c.NewWire()}
}

// TxnPartitions are the partitions in a transaction. With three brokers, each has another leader.
var TxnPartitions = []protocol.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}, {Topic: "u", Partition: 2}}

// txnTimeout bounds how long a client retries. It is longer than any fault.
const txnTimeout = 2 * time.Minute

// ErrGone is the error of a client that does not retry, after the failpoint has caused its fault.
var ErrGone = errors.New("the client is gone")

// Try retries until an attempt succeeds, or fails with an error after which Kafka's producers do
// not retry.
func (c *TxnClient) Try(what string, attempt func() error) error {
	var err error
	poll.Within(txnTimeout).Every(100 * time.Millisecond).Reaches(func() bool {
		err = attempt()
		if err != nil && !c.Retries && async.IsClosed(c.cluster.Failpoint.Caused) {
			err = ErrGone
		}
		if err == nil || isFinal(err) {
			return true
		}
		c.cluster.Note("%s of %s: %v", what, c.ID, err)
		c.Asks = c.Asks%int32(len(c.cluster.Nodes)) + 1 // ask the next broker, because this one's metadata may be old
		return false
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// isFinal reports whether a producer gives up after this error.
func isFinal(err error) bool {
	var known *kerr.Error
	if errors.As(err, &known) {
		return !known.Retriable && known != kerr.ConcurrentTransactions
	}
	return errors.Is(err, ErrGone)
}

// coordinated sends a request to the coordinator of a key.
func (c *TxnClient) coordinated(kind int8, key string, req kmsg.Request, version int16) (kmsg.Response, error) {
	node, err := c.Wire.CoordinatorOf(c.Asks, kind, key)
	if err != nil {
		return nil, err
	}
	return c.Wire.Ask(node, req, version, 3*time.Second)
}

// Init initializes the producer, which fences earlier ones with the same transactional id.
func (c *TxnClient) Init() error {
	return c.Try("InitProducerId", func() error {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &c.ID, int32(c.Timeout.Milliseconds())
		response, err := c.coordinated(TransactionKey, c.ID, req, initProducerVersion)
		if err != nil {
			return err
		}
		resp := response.(*kmsg.InitProducerIDResponse)
		if resp.ErrorCode == 0 {
			c.producerID, c.Epoch, c.sequence = resp.ProducerID, resp.ProducerEpoch, map[protocol.TopicPartition]int32{}
			c.ended = nil
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// AddPartitions adds TxnPartitions to the transaction.
func (c *TxnClient) AddPartitions() error { return c.Add(TxnPartitions...) }

// Add adds partitions to the transaction.
func (c *TxnClient) Add(partitions ...protocol.TopicPartition) error {
	return c.Try("AddPartitionsToTxn", func() error {
		req := kmsg.NewPtrAddPartitionsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.ID, c.producerID, c.Epoch
		for _, p := range partitions {
			topic := kmsg.NewAddPartitionsToTxnRequestTopic()
			topic.Topic, topic.Partitions = p.Topic, []int32{p.Partition}
			if n := len(req.Topics); n > 0 && req.Topics[n-1].Topic == p.Topic {
				req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, p.Partition)
				continue
			}
			req.Topics = append(req.Topics, topic)
		}
		response, err := c.coordinated(TransactionKey, c.ID, req, addPartitionsVersion)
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

// Records returns a request with one batch of two records for a partition.
func (c *TxnClient) Records(tp protocol.TopicPartition, value string) *kmsg.ProduceRequest {
	b := record.NewBuilder().SetProducer(c.producerID, c.Epoch, c.sequence[tp]).SetTransactional(true)
	for range 2 {
		b.Append(time.Now().UnixMilli(), nil, []byte(value))
		c.sequence[tp]++
	}
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.TransactionID, req.Acks, req.TimeoutMillis = &c.ID, -1, 2000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = tp.Topic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = tp.Partition, batch
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return req
}

// Produce writes one batch of two records to a partition.
func (c *TxnClient) Produce(tp protocol.TopicPartition, value string) error {
	req := c.Records(tp, value)
	return c.Try("Produce to "+tp.String(), func() error {
		leader, err := c.leader(tp)
		if err != nil {
			return err
		}
		response, err := c.Wire.Ask(leader, req, c.version(ProduceVersion, produceVersionOfTxn2), 3*time.Second)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

func (c *TxnClient) leader(tp protocol.TopicPartition) (int32, error) {
	found, err := c.Wire.leadersOf(c.Asks, tp.Topic)
	if err != nil {
		return -1, err
	}
	if found[tp.Partition].Leader < 0 {
		return -1, kerr.LeaderNotAvailable
	}
	return found[tp.Partition].Leader, nil
}

func (c *TxnClient) addOffsets() error {
	return c.Try("AddOffsetsToTxn", func() error {
		req := kmsg.NewPtrAddOffsetsToTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.ID, c.producerID, c.Epoch, c.Group
		response, err := c.coordinated(TransactionKey, c.ID, req, addOffsetsVersion)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	})
}

// commitOffset commits an offset for partition 0 of the main topic.
func (c *TxnClient) commitOffset(offset int64) error {
	return c.Try("TxnOffsetCommit", func() error {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = c.ID, c.Group, c.producerID, c.Epoch
		topic := kmsg.NewTxnOffsetCommitRequestTopic()
		topic.Topic = MainTopic
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Offset = offset
		topic.Partitions = append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
		response, err := c.coordinated(GroupKey, c.Group, req, c.version(txnCommitVersion, txnCommitVersionOfTxn2))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

// End commits or aborts the transaction.
func (c *TxnClient) End(commit bool) error {
	return c.Try("EndTxn", func() error {
		req := kmsg.NewPtrEndTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = c.ID, c.producerID, c.Epoch, commit
		response, err := c.coordinated(TransactionKey, c.ID, req, c.version(endTxnVersion, endTxnVersionOfTxn2))
		if err != nil {
			return err
		}
		resp := response.(*kmsg.EndTxnResponse)
		if c.Version2 && resp.ErrorCode == 0 {
			if c.ended != nil && (c.ended.ProducerID != resp.ProducerID || c.ended.ProducerEpoch != resp.ProducerEpoch) {
				c.cluster.Violation("a repeated EndTxn got %+v after %+v", resp, c.ended)
			}
			c.ended = resp
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// Fill sends everything that belongs to a transaction.
func (c *TxnClient) Fill(value string, offset int64) error {
	if c.ended != nil {
		c.producerID, c.Epoch, c.sequence, c.ended = c.ended.ProducerID, c.ended.ProducerEpoch, map[protocol.TopicPartition]int32{}, nil
	}
	var steps []func() error
	if !c.Version2 {
		steps = append(steps, c.AddPartitions)
	}
	for _, p := range TxnPartitions {
		steps = append(steps, func() error { return c.Produce(p, value) })
	}
	if !c.Version2 {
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

// IsFenced reports whether the error means that another producer has replaced this one.
func IsFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}
