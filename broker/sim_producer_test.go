package broker

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// simProducer is an idempotent producer of one partition with acks=all. It has up to window
// outstanding batches. After any error, it connects again and starts with the first batch that was
// not acknowledged.
type simProducer struct {
	s         *simulation
	number    uint32
	partition int32
	rnd       *rand.Rand
	id        int64
	wire      wire

	mu     sync.Mutex
	sent   []sentBatch
	acked  int // batches, all before the others
	last   error
	failed map[string]int
}

// sentBatch has the records first to first+count−1 of its producer.
type sentBatch struct {
	bytes  []byte
	first  uint32
	count  int32
	offset int64 // of the first record, once it is acknowledged
}

func newSimProducer(s *simulation, number uint32, partition int32) *simProducer {
	return &simProducer{s: s, number: number, partition: partition, rnd: s.random(1000 + uint64(number)), wire: wire{process: s.clients}, failed: map[string]int{}}
}

const window = 4

// run produces until stop is closed, and then until everything is acknowledged.
func (l *simProducer) run(stop <-chan struct{}) {
	defer l.wire.close()
	for l.init() != nil && !closed(l.s.abandoned) {
		time.Sleep(time.Duration(50+l.rnd.IntN(200)) * time.Millisecond)
	}
	for {
		done, err := l.burst(stop)
		if done {
			return
		}
		l.wire.close()
		l.mu.Lock()
		l.last = err
		l.failed[err.Error()]++
		l.mu.Unlock()
		time.Sleep(time.Duration(20+l.rnd.IntN(200)) * time.Millisecond)
		if closed(l.s.abandoned) {
			return
		}
	}
}

func (l *simProducer) init() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	response, err := l.wire.ask(l.anyBroker(), req, wireInitProducer, 3*time.Second)
	if err != nil {
		return err
	}
	resp := response.(*kmsg.InitProducerIDResponse)
	l.id = resp.ProducerID
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (l *simProducer) anyBroker() int32 { return 1 + l.rnd.Int32N(3) }

// burst produces over one connection until there is an error, or everything is done.
func (l *simProducer) burst(stop <-chan struct{}) (done bool, err error) {
	found, err := l.wire.leaders(l.anyBroker())
	if err != nil {
		return false, err
	}
	leader := found[l.partition].leader
	if leader < 1 {
		return false, fmt.Errorf("partition %d has no leader", l.partition)
	}
	if err := l.wire.open(leader); err != nil {
		return false, err
	}
	next := l.acked // of what is sent over this connection
	for {
		stopping := closed(stop)
		for next-l.acked < window && (next < len(l.sent) || !stopping) {
			if next == len(l.sent) {
				l.prepare()
			}
			if err := l.wire.send(produceToSimTopic(l.partition, l.sent[next].bytes)); err != nil {
				return false, err
			}
			next++
			if l.rnd.IntN(3) == 0 {
				break
			}
		}
		if next == l.acked {
			return true, nil
		}
		if err := l.receive(); err != nil {
			return false, err
		}
		if !stopping {
			time.Sleep(time.Duration(l.rnd.ExpFloat64() * float64(simProducerPause)))
		}
	}
}

// simProducerPause is the average pause between two batches.
const simProducerPause = 300 * time.Millisecond

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// prepare creates the next batch.
func (l *simProducer) prepare() {
	var first uint32
	if n := len(l.sent); n > 0 {
		first = l.sent[n-1].first + uint32(l.sent[n-1].count)
	}
	b := record.NewBuilder().SetProducer(l.id, 0, int32(first))
	count := 1 + l.rnd.Int32N(3)
	for i := range uint32(count) {
		value := make([]byte, 8+l.rnd.IntN(60))
		binary.BigEndian.PutUint32(value, l.number)
		binary.BigEndian.PutUint32(value[4:], first+i)
		b.Append(time.Now().UnixMilli(), nil, value)
	}
	bytes, err := b.Build()
	if err != nil {
		panic(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent = append(l.sent, sentBatch{bytes: bytes, first: first, count: count, offset: -1})
}

// produceToSimTopic returns a request with acks=all.
func produceToSimTopic(partition int32, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = wireProduce, -1, 2000
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = simTopic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, batch
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return req
}

// receive reads the response to the first batch that is not acknowledged.
func (l *simProducer) receive() error {
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = wireProduce
	if err := l.wire.receive(resp, 3*time.Second); err != nil {
		return err
	}
	p := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent[l.acked].offset = p.BaseOffset
	l.acked++
	return nil
}

// acknowledged returns the number of acknowledged batches.
func (l *simProducer) acknowledged() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acked
}

// rest describes the batches that were not acknowledged, "" if there are none.
func (l *simProducer) rest() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked == len(l.sent) {
		return ""
	}
	return fmt.Sprintf("producer %d of partition %d has %d of %d batches acknowledged; last error: %v; all: %v", l.number, l.partition, l.acked, len(l.sent), l.last, l.failed)
}
