package broker

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// timedProducer sends one record at a time to a partition, and measures how long each takes. Like a real client, it
// stays with its leader until it gets an error.
type timedProducer struct {
	s         *simulation
	topic     string // [simTopic]
	partition int32
	acks      int16
	timeout   time.Duration // for a response
	backoff   time.Duration // after the second error of a record
	brokers   []int32       // it asks these for metadata, in turn
	interval  time.Duration // between records [timedInterval]
	pinned    int32         // if not 0, it sends only to this broker and asks for no metadata

	wire    wire
	leader  int32
	asked   int
	longest time.Duration
	acked   []timedRecord
	waits   []timedWait // one for each record, also for the last one if it was given up
}

// timedRecord is a record that a broker has acknowledged.
type timedRecord struct {
	value       []byte
	broker      int32
	sent, acked time.Time // of the try that succeeded
}

// timedWait is the time from the first try of a record to the end of its last.
type timedWait struct{ began, ended time.Time }

func (p *timedProducer) target() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: cmp.Or(p.topic, simTopic), Partition: p.partition}
}

const timedInterval = 100 * time.Millisecond

func (p *timedProducer) run(stop <-chan struct{}) {
	p.wire.process = p.s.clients
	defer p.wire.close()
	for n := 0; !closed(stop); n++ {
		value := fmt.Appendf(nil, "<record %d with acks=%d>", n, p.acks)
		began := time.Now()
		for tries := 1; !closed(stop); tries++ {
			sent := time.Now()
			if p.send(value) == nil {
				p.acked = append(p.acked, timedRecord{value, p.leader, sent, time.Now()})
				break
			}
			if p.leader = 0; tries > 1 {
				time.Sleep(p.backoff)
			}
		}
		p.longest = max(p.longest, time.Since(began))
		p.waits = append(p.waits, timedWait{began, time.Now()})
		time.Sleep(cmp.Or(p.interval, timedInterval))
	}
}

func (p *timedProducer) send(value []byte) error {
	p.leader = cmp.Or(p.pinned, p.leader)
	if p.leader == 0 {
		p.asked++
		found, err := p.wire.leadersOf(p.brokers[p.asked%len(p.brokers)], p.target().Topic)
		if err != nil {
			return err
		}
		if int(p.partition) >= len(found) {
			return errors.New("no such partition")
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
	req.Topics[0].Topic = p.target().Topic
	if p.acks == 0 {
		return p.sendWithoutAcks(req)
	}
	resp, err := p.wire.ask(p.leader, req, wireProduce, p.timeout)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// sendWithoutAcks follows the request with one that has a response. After an error, the broker closes the connection
// instead.
func (p *timedProducer) sendWithoutAcks(req *kmsg.ProduceRequest) error {
	if err := p.wire.open(p.leader); err != nil {
		return err
	}
	if err := p.wire.send(req); err != nil {
		p.wire.close()
		return err
	}
	p.wire.pending = nil
	_, err := p.wire.ask(p.leader, kmsg.NewPtrApiVersionsRequest(), 0, p.timeout)
	return err
}

// lost returns the number of acknowledged records that a broker's replica lacks.
func (p *timedProducer) lost(b *simBroker) (n int) {
	log := logOf(b.disk, p.target())
	for _, r := range p.acked {
		if !bytes.Contains(log, r.value) {
			n++
		}
	}
	return n
}
