package blackout

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

const transactionTimeout = 15 * time.Second

var errAborted = errors.New("the application has aborted its transaction")

// txnProducer runs one transaction in each step. Its transactional id is the client's name. Each transaction commits an offset
// for a group of its own, so that the end state shows the fate of each offset.
type txnProducer struct {
	*client
	topics   []string
	version2 bool

	identity *identity // nil before it has started
	begun    int       // the number of its transactions
}

func (p *txnProducer) forget() { p.identity = nil }

// version returns the version of a request for the producer's kind of transactions.
func (p *txnProducer) version(of1, of2 int16) int16 {
	if p.version2 {
		return of2
	}
	return of1
}

func (p *txnProducer) step() (err error) {
	if p.identity == nil {
		p.identity, err = p.initProducer(&p.name, nil)
		if err != nil {
			return err
		}
	}
	p.begun++
	began := time.Now()
	t := transaction{
		id:       p.name,
		name:     fmt.Sprint(p.name, "-", p.begun),
		topics:   p.topics,
		synced:   areSynced(p.topics),
		era:      p.site.history.currentEra(),
		version2: p.version2,
	}
	p.site.history.setTransaction(t)
	err = p.transact(&t)
	if isRefusal(err) && time.Since(began) < transactionTimeout {
		t.failure = err
	}
	p.site.history.setTransaction(t)
	if isRefusal(err) {
		return errors.Join(err, p.recover(err))
	}
	return err
}

func (p *txnProducer) transact(t *transaction) error {
	for _, topic := range t.topics {
		if err := p.write(topic, t.name); err != nil {
			return err
		}
	}
	if p.rnd.IntN(2) == 0 { // so that failures often find an open transaction
		p.sleep(between(p.rnd, 0, 2*time.Second))
	}
	if err := p.commitOffset(t.name); err != nil {
		return err
	}
	if p.rnd.IntN(3) == 0 {
		return errors.Join(errAborted, p.abort())
	}
	return p.commit(t)
}

// recover does what an application does after a refusal: it aborts and goes on, or else starts a new producer.
func (p *txnProducer) recover(refusal error) error {
	if errors.Is(refusal, kerr.ProducerFenced) || errors.Is(refusal, kerr.InvalidProducerIDMapping) {
		p.forget()
		return nil
	}
	err := p.abort()
	if err == nil && !p.version2 { // in version 2, the abort has raised the epoch
		p.identity, err = p.initProducer(&p.name, p.identity)
	}
	if err != nil {
		p.forget()
	}
	return err
}

func (p *txnProducer) write(topic, value string) error {
	if !p.version2 {
		if err := p.addPartition(topic); err != nil {
			return err
		}
	}
	b := batch{topic: topic, producer: p.identity, transactionalID: &p.name, acks: -1, version: p.version(simulator.ProduceVersion, 12)}
	for i := range recordsPerTopic {
		r := newContent(fmt.Sprint(i), value)
		r.transactional = true
		b.records = append(b.records, r)
	}
	return p.try("Produce to "+topic, func() error { return p.produce(b) })
}

func (p *txnProducer) addPartition(topic string) error {
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: p.name, ProducerID: p.identity.id, ProducerEpoch: p.identity.epoch}
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	return p.try("AddPartitionsToTxn", func() error {
		resp, err := askCoordinator[*kmsg.AddPartitionsToTxnResponse](p.client, simulator.TransactionKey, p.name, req, 2)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func (p *txnProducer) addOffsets(group string) error {
	req := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.identity.id, ProducerEpoch: p.identity.epoch, Group: group}
	return p.try("AddOffsetsToTxn", func() error {
		resp, err := askCoordinator[*kmsg.AddOffsetsToTxnResponse](p.client, simulator.TransactionKey, p.name, req, 2)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// commitOffset commits the offset 0 of the plain topic.
func (p *txnProducer) commitOffset(group string) error {
	if !p.version2 {
		if err := p.addOffsets(group); err != nil {
			return err
		}
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID = p.name
	req.Group = group
	req.ProducerID = p.identity.id
	req.ProducerEpoch = p.identity.epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: plainTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{kmsg.NewTxnOffsetCommitRequestTopicPartition()}},
	}
	return p.try("TxnOffsetCommit", func() error {
		resp, err := askCoordinator[*kmsg.TxnOffsetCommitResponse](p.client, simulator.GroupKey, group, req, p.version(2, 5))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func (p *txnProducer) abort() error {
	return p.try("abort", func() error { return p.end(false) })
}

// commit sets the outcome of t. A refusal shows that t is not committed, unless an earlier attempt may have succeeded.
func (p *txnProducer) commit(t *transaction) error {
	return p.try("commit", func() error {
		before := t.outcome
		t.outcome = unknown
		p.site.history.setTransaction(*t)
		err := p.end(true)
		if err == nil {
			t.outcome = committed
		} else if isRefusal(err) {
			t.outcome = before
		}
		return err
	})
}

// end makes one attempt to end the transaction.
func (p *txnProducer) end(commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.identity.id, ProducerEpoch: p.identity.epoch, Commit: commit}
	resp, err := askCoordinator[*kmsg.EndTxnResponse](p.client, simulator.TransactionKey, p.name, req, p.version(2, 5))
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 && p.version2 {
		p.identity = newIdentity(resp.ProducerID, resp.ProducerEpoch)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
