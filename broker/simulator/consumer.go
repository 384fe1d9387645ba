package simulator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Consumer is a consumer of one partition. What it has read must never change: it is the
// beginning of every replica's log.
type Consumer struct {
	cluster *Cluster
	rnd     *rand.Rand
	wire    *Wire
	epoch   int32 // the newest leader epoch that it was told

	Partition int32
	Next      int64        // the offset of its next fetch
	Bytes     []byte       // all batches that were read
	Read      atomic.Int64 // a copy of Next that other goroutines may read
	// Delivered says for the base offset of each transactional batch whether an application would get it. It is
	// nil with read_uncommitted.
	Delivered map[int64]bool
}

// NewConsumer returns a consumer of a partition of the main topic. It begins at offset 0.
func NewConsumer(c *Cluster, partition int32) *Consumer {
	return &Consumer{cluster: c, Partition: partition, rnd: c.Random(3000 + uint64(partition)), wire: c.NewWire()}
}

// Run reads until stop is closed.
func (c *Consumer) Run(stop <-chan struct{}) {
	defer c.wire.Close()
	for !async.IsClosed(stop) {
		if err := c.follow(stop); err != nil {
			c.wire.Close()
			time.Sleep(time.Duration(50+c.rnd.IntN(300)) * time.Millisecond)
		}
	}
}

// follow reads from one leader until there is an error.
func (c *Consumer) follow(stop <-chan struct{}) error {
	found, err := c.wire.Leaders(1 + c.rnd.Int32N(3))
	if err != nil {
		return err
	}
	at := found[c.Partition]
	if at.Leader < 1 || at.Epoch < c.epoch {
		return fmt.Errorf("no leader since epoch %d", c.epoch)
	}
	c.epoch = at.Epoch
	for !async.IsClosed(stop) {
		if err := c.fetch(at); err != nil {
			return err
		}
		time.Sleep(time.Duration(c.rnd.IntN(200)) * time.Millisecond)
	}
	return nil
}

func (c *Consumer) fetch(at LeaderAndEpoch) error {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = -1, 400, 1, 1<<20, -1
	if c.Delivered != nil {
		req.IsolationLevel = 1
	}
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = MainTopic
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.FetchOffset, q.PartitionMaxBytes = c.Partition, at.Epoch, c.Next, 1<<20
	topic.Partitions = append(topic.Partitions, q)
	req.Topics = append(req.Topics, topic)
	response, err := c.wire.Ask(at.Leader, req, FetchVersion, 3*time.Second)
	if err != nil {
		return err
	}
	p := response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		if err == kerr.OffsetOutOfRange {
			c.cluster.Violation("broker %d in epoch %d has no offset %d of partition %d, below which a consumer has read",
				at.Leader, at.Epoch, c.Next, c.Partition)
		}
		return err
	}
	for rest := p.RecordBatches; len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Next(rest); err != nil {
			return err // the response may end in the middle of a batch
		}
		if b.BaseOffset() != c.Next || b.NextOffset() > p.HighWatermark {
			c.cluster.Violation("partition %d: offset %d was asked for, and broker %d with high watermark %d sent %d to %d",
				c.Partition, c.Next, at.Leader, p.HighWatermark, b.BaseOffset(), b.LastOffset())
		}
		if err := b.CheckCRC(); err != nil {
			c.cluster.Violation("partition %d, offset %d: %v", c.Partition, c.Next, err)
		}
		c.filter(b, &p)
		c.Bytes = append(c.Bytes, b...)
		c.Next = b.NextOffset()
		c.Read.Store(c.Next)
	}
	return nil
}

// filter does for a batch what clients do with read_committed. It fills Delivered. At an abort marker, it removes that transaction from
// the response's list of aborted ones.
func (c *Consumer) filter(b record.Batch, p *kmsg.FetchResponseTopicPartition) {
	begun := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return t.ProducerID == b.ProducerID() && t.FirstOffset <= b.LastOffset()
	}
	switch {
	case c.Delivered == nil || !b.IsTransactional():
	case !b.IsControl():
		c.Delivered[b.BaseOffset()] = !slices.ContainsFunc(p.AbortedTransactions, begun)
	default:
		if marker, _, err := record.ParseMarker(b); err == nil && marker.Type == record.ControlAbort {
			p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, begun)
		}
	}
}
