package broker

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// timedProducer sends one record at a time to a partition, and measures how long each takes. Like a real client, it
// stays with its leader until it gets an error.
type timedProducer struct {
	s         *simulation
	partition int32
	acks      int16
	timeout   time.Duration // for a response
	backoff   time.Duration // after the second error of a record
	brokers   []int32       // it asks these for metadata, in turn

	wire    wire
	leader  int32
	asked   int
	longest time.Duration
	acked   [][]byte // the values
}

const timedInterval = 100 * time.Millisecond

func (p *timedProducer) run(stop <-chan struct{}) {
	p.wire.process = p.s.clients
	defer p.wire.close()
	for n := 0; !closed(stop); n++ {
		value := fmt.Appendf(nil, "<record %d with acks=%d>", n, p.acks)
		began := time.Now()
		for tries := 1; !closed(stop); tries++ {
			if p.send(value) == nil {
				p.acked = append(p.acked, value)
				break
			}
			if p.leader = 0; tries > 1 {
				time.Sleep(p.backoff)
			}
		}
		p.longest = max(p.longest, time.Since(began))
		time.Sleep(timedInterval)
	}
}

func (p *timedProducer) send(value []byte) error {
	if p.leader == 0 {
		p.asked++
		found, err := p.wire.leaders(p.brokers[p.asked%len(p.brokers)])
		if err != nil {
			return err
		}
		if p.leader = found[p.partition].leader; p.leader < 1 {
			return errors.New("no leader")
		}
	}
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), nil, value)
	batch, err := b.Build()
	if err != nil {
		return err
	}
	req := produceToSimTopic(p.partition, batch)
	req.Acks, req.TimeoutMillis = p.acks, 30_000
	resp, err := p.wire.ask(p.leader, req, wireProduce, p.timeout)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// lost returns the number of acknowledged records that a broker's replica lacks.
func (p *timedProducer) lost(b *simBroker) (n int) {
	log := logOf(b.disk, simPartition(p.partition))
	for _, value := range p.acked {
		if !bytes.Contains(log, value) {
			n++
		}
	}
	return n
}
