package blackout

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/header"
)

// batch is a batch for a topic's only partition.
type batch struct {
	topic           string
	records         []content
	headers         []record.Header // of each record
	producer        *identity       // nil unless it is idempotent
	transactionalID *string
	acks            int16
	version         int16 // of the request
}

// identity is the state of an idempotent producer.
type identity struct {
	id        int64
	epoch     int16
	sequences map[string]int32 // the next one of each topic
}

func newIdentity(id int64, epoch int16) *identity {
	return &identity{id: id, epoch: epoch, sequences: map[string]int32{}}
}

// produce makes one attempt to write a batch.
func (c *client) produce(b batch) error {
	builder := record.NewBuilder().SetTransactional(b.transactionalID != nil)
	if b.producer != nil {
		builder.SetProducer(b.producer.id, b.producer.epoch, b.producer.sequences[b.topic])
	}
	for _, r := range b.records {
		var value []byte
		if !r.isTombstone() {
			value = []byte(r.value)
		}
		builder.Append(r.timestamp, []byte(r.key), value, b.headers...)
	}
	built, err := builder.Build()
	if err != nil {
		return err
	}
	leader, err := c.leader(b.topic)
	if err != nil {
		return err
	}
	req := &kmsg.ProduceRequest{TransactionID: b.transactionalID, Acks: b.acks, TimeoutMillis: 2000}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: b.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: built}}}}
	resp, err := ask[*kmsg.ProduceResponse](c, leader, req, b.version)
	if err != nil {
		return err
	}
	result := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return err
	}
	for i, r := range b.records {
		if result.LogAppendTime != record.NoTimestamp {
			r.timestamp = result.LogAppendTime
		}
		c.site.history.addAcknowledged(entry{at(b.topic, result.BaseOffset+int64(i)), r}, c.sentIn)
	}
	if b.producer != nil {
		b.producer.sequences[b.topic] += int32(len(b.records))
	}
	return nil
}

// initProducer gets an identity. previous is nil, unless a transactional producer wants to go on after an error.
func (c *client) initProducer(transactionalID *string, previous *identity) (next *identity, err error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = transactionalID
	req.TransactionTimeoutMillis = int32(transactionTimeout.Milliseconds())
	if previous != nil {
		req.ProducerID = previous.id
		req.ProducerEpoch = previous.epoch
	}
	err = c.try("InitProducerId", func() (err error) {
		var resp *kmsg.InitProducerIDResponse
		if transactionalID == nil {
			resp, err = ask[*kmsg.InitProducerIDResponse](c, c.asks, req, 4)
		} else {
			resp, err = askCoordinator[*kmsg.InitProducerIDResponse](c, simulator.TransactionKey, *transactionalID, req, 4)
		}
		if err != nil {
			return err
		}
		if resp.ErrorCode == 0 {
			next = newIdentity(resp.ProducerID, resp.ProducerEpoch)
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return next, err
}

// producer writes batches of new values, to each of its topics in each step.
type producer struct {
	*client
	topics     []string
	idempotent bool
	acks       int16
	padding    int // makes each value longer by this many bytes

	identity *identity // nil before the first batch
	values   int       // how many it has made
}

func (p *producer) forget() { p.identity = nil }

func (p *producer) step() error {
	for _, topic := range p.topics {
		write := p.writePlain
		if p.idempotent {
			write = p.writeIdempotent
		}
		if err := write(topic); err != nil {
			return err
		}
	}
	return nil
}

// writePlain takes new values for each attempt. So a value that a topic has twice is a fault of the broker.
func (p *producer) writePlain(topic string) error {
	return p.try("Produce to "+topic, func() error { return p.produce(p.newBatch(topic)) })
}

func (p *producer) writeIdempotent(topic string) (err error) {
	if p.identity == nil {
		p.identity, err = p.initProducer(nil, nil)
		if err != nil {
			return err
		}
	}
	b := p.newBatch(topic)
	err = p.try("Produce to "+topic, func() error { return p.produce(b) })
	if errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.UnknownProducerID) {
		p.identity = newIdentity(p.identity.id, p.identity.epoch+1) // as Java's producer does
	}
	return err
}

func (p *producer) newBatch(topic string) batch {
	b := batch{topic: topic, producer: p.identity, acks: p.acks, version: simulator.ProduceVersion}
	for range 1 + p.rnd.IntN(3) {
		p.values++
		value := fmt.Sprint(p.name, "-", p.values, strings.Repeat(".", p.padding))
		b.records = append(b.records, newContent(fmt.Sprint("key-", p.rnd.IntN(8)), value))
	}
	switch {
	case topic == relayTopic && p.rnd.IntN(4) == 0:
		b.headers = []record.Header{{Key: []byte(header.DelayMS), Value: []byte("2000")}}
	case topic == jobsTopic && p.rnd.IntN(3) == 0:
		b.records[0].key = poisonKey
	}
	return b
}
