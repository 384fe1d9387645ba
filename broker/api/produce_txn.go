package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// verify makes sure that the request's partitions are part of its transaction, before anything is appended (see txnGuard).
// Only a partition that gets the first batch of the transaction needs this. verify handles all such partitions with one
// request to the coordinator, and stores their errors in p.verifyErrs.
func (p *produceCall) verify(ctx context.Context) {
	check := txnCheck{guard: p.guard, usesTxnV2: p.req.version >= firstProduceVersionWithTxnV2}
	var oneProducer bool
	check.producerID, check.epoch, oneProducer = p.req.transactionalProducer()
	if !oneProducer {
		p.refusal = kerr.InvalidProducerIDMapping // all partitions get this error, as with Kafka
		return
	}
	req := p.req // a request is a cursor over its bytes; move a copy, because the handler needs p.req from the beginning
	for req.nextTopic() {
		topic, known := req.findTopic(p.hints.snapshot)
		// Do not ask about a topic whose batches the append will refuse anyway. In version 2 of the transaction protocol (KIP-890),
		// the question also adds the partition to the transaction, which producers may not do with an internal topic.
		writable := known && p.sender.Allows(acl.Write, acl.Topic, topic.Name)
		mayAsk := writable && !(check.usesTxnV2 && coordinators.IsInternalTopic(topic.Name))
		for req.nextPartition() {
			if !mayAsk || !isTransactional(req.records) {
				continue
			}
			tp := protocol.TopicPartition{Topic: topic.Name, Partition: req.partition}
			if part, err := p.replicas.Partition(tp); err == nil {
				check.begin(tp, part, record.Batch(req.records).BaseSequence()) // adds it to check.pending if necessary
			}
		}
	}
	if len(check.pending) > 0 {
		check.finish(ctx, string(p.req.transactionalID))
	}
	p.verifyErrs = check.failed
}

// transactionalProducer returns the producer of the request's transactional batches. ok is false if the batches are from
// more than one producer. The receiver is a copy, so the caller's cursor does not move.
func (p produceRequest) transactionalProducer() (id int64, epoch int16, ok bool) {
	first := true
	for p.nextTopic() {
		for p.nextPartition() {
			if !isTransactional(p.records) {
				continue
			}
			b := record.Batch(p.records)
			if !first && (b.ProducerID() != id || b.ProducerEpoch() != epoch) {
				return 0, 0, false
			}
			first = false
			id = b.ProducerID()
			epoch = b.ProducerEpoch()
		}
	}
	return id, epoch, true
}

// transactional reports whether the request has a transactional batch. Like Kafka, it checks the
// first batch of each partition, and stops at the first transactional one. If it meets a corrupt batch
// before that, it returns an error, and the whole request is refused.
//
// p is a copy, so the caller's request keeps its position and can still be iterated.
func (p produceRequest) transactional() (bool, error) {
	for p.nextTopic() {
		for p.nextPartition() {
			b, _, err := record.NextEntry(p.records)
			if errors.Is(err, kerr.CorruptMessage) {
				return false, err
			}
			if err == nil && isTransactional(b) {
				return true, nil
			}
		}
	}
	return false, nil
}

func isTransactional(records []byte) bool {
	if len(records) < record.HeaderSize {
		return false
	}
	b := record.Batch(records)
	return b.Magic() == 2 && b.IsTransactional()
}

// mayUseTransactionalID reports whether the request has a transactional id to which the sender is allowed to write.
func (p *produceCall) mayUseTransactionalID() bool {
	if p.req.transactionalID == nil {
		return false
	}
	return authorizeOne(p.sender, acl.Write, acl.TransactionalID, string(p.req.transactionalID))
}
