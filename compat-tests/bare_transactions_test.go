package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// bareProducer is a transactional producer that the test controls by single requests. It sends
// no requests on its own. It can continue with another broker. The client of a request decides its
// version: see bareClient.
type bareProducer struct {
	name    string // transactional id
	id      int64
	epoch   int16
	timeout time.Duration
	next    map[bareLine]int32 // next sequence number of each partition
	records int                // number of records sent so far; their timestamps follow from it
	stamp   int64              // timestamp of the first record in ms
}

type bareLine struct {
	topic     string
	partition int32
}

// bareClient returns a client for bareProducers with version 1 transactions, and for other Produce
// requests that name their topics.
func bareClient(t *testing.T, b *harness.Broker) *kgo.Client {
	t.Helper()
	return franz(t, b, kgo.MaxVersions(harness.Version1Transactions()))
}

// newBareProducer initialises a transactional id. If an earlier producer has an open
// transaction with this id, the broker aborts it.
func newBareProducer(t *testing.T, client *kgo.Client, name string, timeout time.Duration) *bareProducer {
	t.Helper()
	p := &bareProducer{name: name, timeout: timeout, next: map[bareLine]int32{}, stamp: harness.FirstTimestamp}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &name, int32(timeout.Milliseconds())
	const concurrentTransactions = 51
	poller.Until(t, name+" has a producer id", func() bool {
		resp, err := req.RequestWith(within(t, 30*time.Second), client)
		if err != nil || resp.ErrorCode != 0 && resp.ErrorCode != concurrentTransactions {
			t.Fatalf("%s got no producer id: error %v, response %+v", name, err, resp)
		}
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode == 0
	})
	return p
}

// add adds partitions to the transaction. It begins one if necessary.
func (p *bareProducer) add(t *testing.T, client *kgo.Client, topic string, partitions ...int32) {
	t.Helper()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = p.name, p.id, p.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}
	resp, err := req.RequestWith(within(t, 30*time.Second), client)
	if err != nil {
		t.Fatalf("%s adds %s-%d: %v", p.name, topic, partitions, err)
	}
	for _, one := range resp.Topics[0].Partitions {
		if one.ErrorCode != 0 {
			t.Fatalf("%s cannot add %s-%d to its transaction: error code %d", p.name, topic, one.Partition, one.ErrorCode)
		}
	}
}

// send produces values as one batch to a partition of the transaction. It returns the offset.
func (p *bareProducer) send(t *testing.T, client *kgo.Client, topic string, partition int32, values ...string) int64 {
	t.Helper()
	line := bareLine{topic, partition}
	code, offset := p.sendAt(t, client, topic, partition, p.next[line], values...)
	if code != 0 {
		t.Fatalf("%s cannot send to %s-%d: error code %d", p.name, topic, partition, code)
	}
	p.next[line] += int32(len(values))
	p.records += len(values)
	return offset
}

// sendAt is like send, with any sequence number. The key of a record is the part of its value
// before the first colon.
func (p *bareProducer) sendAt(t *testing.T, client *kgo.Client, topic string, partition, sequence int32, values ...string) (code int16, offset int64) {
	t.Helper()
	const transactional = 1 << 4
	return p.produce(t, client, topic, partition, transactional, sequence, values...)
}

// sendOutside produces values without a transaction.
func (p *bareProducer) sendOutside(t *testing.T, client *kgo.Client, topic string, partition int32, values ...string) int64 {
	t.Helper()
	nobody := &bareProducer{id: -1, epoch: -1, stamp: p.stamp, records: p.records}
	code, offset := nobody.produce(t, client, topic, partition, 0, -1, values...)
	if code != 0 {
		t.Fatalf("produce to %s-%d: error code %d", topic, partition, code)
	}
	return offset
}

func (p *bareProducer) produce(t *testing.T, client *kgo.Client, topic string, partition int32, attributes int16, sequence int32, values ...string) (code int16, offset int64) {
	t.Helper()
	b := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: attributes, ProducerID: p.id, ProducerEpoch: p.epoch, FirstSequence: sequence,
		NumRecords: int32(len(values)), LastOffsetDelta: int32(len(values) - 1),
		FirstTimestamp: p.stamp + int64(p.records), MaxTimestamp: p.stamp + int64(p.records+len(values)-1),
	}
	for i, v := range values {
		r := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: int64(i), Value: []byte(v)}
		if key, _, ok := strings.Cut(v, ":"); ok {
			r.Key = []byte(key)
		}
		b.Records = appendRecord(b.Records, r)
	}
	one := kmsg.NewProduceRequestTopicPartition()
	one.Partition, one.Records = partition, sealed(b)
	of := kmsg.NewProduceRequestTopic()
	of.Topic, of.Partitions = topic, append(of.Partitions, one)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = -1, 10_000, append(req.Topics, of)
	if attributes != 0 {
		req.TransactionID = &p.name
	}
	resp, err := req.RequestWith(within(t, 30*time.Second), client)
	if err != nil {
		t.Fatalf("%s sends to %s-%d: %v", p.name, topic, partition, err)
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.ErrorCode, answer.BaseOffset
}

// commitOffset adds a group to the transaction. It then commits an offset of the group for
// partition 0 of a topic.
func (p *bareProducer) commitOffset(t *testing.T, client *kgo.Client, group, topic string, offset int64) {
	t.Helper()
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = p.name, p.id, p.epoch, group
	if resp, err := add.RequestWith(within(t, 30*time.Second), client); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("%s cannot add the group %s to its transaction: error %v, response %+v", p.name, group, err, resp)
	}
	p.sendOffset(t, client, group, topic, offset)
}

// sendOffset is commitOffset without the request that adds the group.
func (p *bareProducer) sendOffset(t *testing.T, client *kgo.Client, group, topic string, offset int64) {
	t.Helper()
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = p.name, p.id, p.epoch, group
	one := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	one.Offset = offset
	of := kmsg.NewTxnOffsetCommitRequestTopic()
	of.Topic, of.Partitions = topic, append(of.Partitions, one)
	req.Topics = append(req.Topics, of)
	if resp, err := req.RequestWith(within(t, 30*time.Second), client); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%s cannot commit an offset of %s: error %v, response %+v", p.name, group, err, resp)
	}
}

// tryEnd requests the end of the transaction and returns the error code.
func (p *bareProducer) tryEnd(t *testing.T, client *kgo.Client, commit bool) int16 {
	t.Helper()
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = p.name, p.id, p.epoch, commit
	resp, err := req.RequestWith(within(t, 30*time.Second), client)
	if err != nil {
		t.Fatalf("%s ends its transaction: %v", p.name, err)
	}
	return resp.ErrorCode
}

// end ends the transaction. It waits until all partitions and groups have the result.
func (p *bareProducer) end(t *testing.T, client *kgo.Client, commit bool) {
	t.Helper()
	if code := p.tryEnd(t, client, commit); code != 0 {
		t.Fatalf("%s cannot end its transaction: error code %d", p.name, code)
	}
	state := "CompleteAbort"
	if commit {
		state = "CompleteCommit"
	}
	awaitTransaction(t, client, p.name, state)
}

// awaitTransaction waits until the transaction of a transactional id has a state.
func awaitTransaction(t *testing.T, client *kgo.Client, name, state string) {
	t.Helper()
	poller.Until(t, fmt.Sprintf("the transaction of %s is in %s", name, state), func() bool {
		return describeTransaction(t, client, name).State == state
	})
}

func describeTransaction(t *testing.T, client *kgo.Client, name string) kmsg.DescribeTransactionsResponseTransactionState {
	t.Helper()
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{name}
	resp, err := req.RequestWith(within(t, 20*time.Second), client)
	if err != nil {
		t.Fatal(err)
	}
	return resp.TransactionStates[0]
}
