package simulator

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Producer is an idempotent producer of one partition with acks=all. It has several
// outstanding batches. After any error, it connects again and starts with the first batch that was
// not acknowledged.
type Producer struct {
	cluster   *Cluster
	number    uint32
	partition int32
	rnd       *rand.Rand
	id        int64 // the producer id
	wire      *Wire

	mu     sync.Mutex
	sent   []sentBatch
	acked  int // sent[:acked] are acknowledged
	last   error
	failed map[string]int // counts the errors by their text; last is the latest one
}

// sentBatch has the records first to first+count−1 of its producer.
type sentBatch struct {
	bytes  []byte
	first  uint32
	count  int32
	offset int64 // of the first record, once it is acknowledged
}

// NewProducer returns a producer of a partition of the main topic. Its records carry its number, which no other producer may have.
func NewProducer(c *Cluster, number uint32, partition int32) *Producer {
	return &Producer{
		cluster:   c,
		number:    number,
		partition: partition,
		rnd:       c.Random(1000 + uint64(number)),
		wire:      c.NewWire(),
		failed:    map[string]int{},
	}
}

// window is how many batches may be outstanding.
const window = 4

// Run produces until stop is closed, and then until everything is acknowledged.
func (pr *Producer) Run(stop <-chan struct{}) {
	defer pr.wire.Close()
	for pr.init() != nil && !async.IsClosed(pr.cluster.closing) {
		time.Sleep(time.Duration(50+pr.rnd.IntN(200)) * time.Millisecond)
	}
	for {
		done, err := pr.burst(stop)
		if done {
			return
		}
		pr.wire.Close()
		pr.mu.Lock()
		pr.last = err
		pr.failed[err.Error()]++
		pr.mu.Unlock()
		time.Sleep(time.Duration(20+pr.rnd.IntN(200)) * time.Millisecond)
		if async.IsClosed(pr.cluster.closing) {
			return
		}
	}
}

func (pr *Producer) init() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	response, err := pr.wire.Ask(pr.anyBroker(), req, initProducerVersion, 3*time.Second)
	if err != nil {
		return err
	}
	resp := response.(*kmsg.InitProducerIDResponse)
	pr.id = resp.ProducerID
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (pr *Producer) anyBroker() int32 { return 1 + pr.rnd.Int32N(3) }

// burst produces over one connection until there is an error, or everything is done.
func (pr *Producer) burst(stop <-chan struct{}) (done bool, err error) {
	found, err := pr.wire.Leaders(pr.anyBroker())
	if err != nil {
		return false, err
	}
	leader := found[pr.partition].Leader
	if leader < 1 {
		return false, fmt.Errorf("partition %d has no leader", pr.partition)
	}
	if err := pr.wire.Open(leader); err != nil {
		return false, err
	}
	next := pr.acked // the index of the next batch to send over this connection
	for {
		stopping := async.IsClosed(stop)
		for next-pr.acked < window && (next < len(pr.sent) || !stopping) {
			if next == len(pr.sent) {
				pr.prepare()
			}
			if err := pr.wire.Send(ProduceRequest(pr.partition, pr.sent[next].bytes)); err != nil {
				return false, err
			}
			next++
			if pr.rnd.IntN(3) == 0 {
				break
			}
		}
		if next == pr.acked {
			return true, nil
		}
		if err := pr.receive(); err != nil {
			return false, err
		}
		if !stopping {
			time.Sleep(time.Duration(pr.rnd.ExpFloat64() * float64(producerPause)))
		}
	}
}

// producerPause is the average pause between two batches.
const producerPause = 300 * time.Millisecond

// prepare creates the next batch.
func (pr *Producer) prepare() {
	var first uint32
	if n := len(pr.sent); n > 0 {
		first = pr.sent[n-1].first + uint32(pr.sent[n-1].count)
	}
	b := record.NewBuilder().SetProducer(pr.id, 0, int32(first))
	count := 1 + pr.rnd.Int32N(3)
	for i := range uint32(count) {
		value := make([]byte, 8+pr.rnd.IntN(60))
		binary.BigEndian.PutUint32(value, pr.number)
		binary.BigEndian.PutUint32(value[4:], first+i)
		b.Append(time.Now().UnixMilli(), nil, value)
	}
	bytes, err := b.Build()
	if err != nil {
		panic(err)
	}
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.sent = append(pr.sent, sentBatch{bytes: bytes, first: first, count: count, offset: -1})
}

// ProduceRequest returns a request for the main topic with acks=all.
func ProduceRequest(partition int32, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = ProduceVersion, -1, 2000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = MainTopic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, batch
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return req
}

// receive reads the response to the first batch that is not acknowledged.
func (pr *Producer) receive() error {
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = ProduceVersion
	if err := pr.wire.Receive(resp, 3*time.Second); err != nil {
		return err
	}
	p := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return err
	}
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.sent[pr.acked].offset = p.BaseOffset
	pr.acked++
	return nil
}

// Acknowledged returns the number of acknowledged batches.
func (pr *Producer) Acknowledged() int {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.acked
}

// Outstanding describes the batches that were not acknowledged, "" if there are none.
func (pr *Producer) Outstanding() string {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.acked == len(pr.sent) {
		return ""
	}
	return fmt.Sprintf("producer %d of partition %d has %d of %d batches acknowledged; last error: %v; all: %v",
		pr.number, pr.partition, pr.acked, len(pr.sent), pr.last, pr.failed)
}
