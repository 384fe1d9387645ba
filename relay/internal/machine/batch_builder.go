package machine

import (
	"container/heap"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/relay/header"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file builds the bytes of open batches. A draft is one such batch while it is being built.

// batchBuilder builds the open batches of queues. It reads each original, and adds the broker's headers.
type batchBuilder struct {
	queues       *state.Queues
	payloads     *payloads // reads the records from the relay's log
	sourcePrefix string    // "topic:partition:", the start of each relay.source header

	headers []record.Header // scratch space for the headers that the broker adds
	text    []byte          // scratch space for the value of relay.source
}

func newBatchBuilder(relay protocol.TopicPartition, queues *state.Queues, p *payloads) *batchBuilder {
	return &batchBuilder{queues: queues, payloads: p, sourcePrefix: fmt.Sprintf("%s:%d:", relay.Topic, relay.Partition)}
}

// overhead estimates by how many bytes a forwarded record is larger than its original, because of the header relay.source.
func (b *batchBuilder) overhead() int {
	const besidesPrefix = 40 // a rough allowance for the header's key, the offset and the lengths
	return len(b.sourcePrefix) + besidesPrefix
}

// build builds the open batch of each draft's queue. It builds all batches side by side, in the order of the relay's log, so that it
// reads each batch of that log only once, even if several queues need it. For this, list is a heap: on top is the draft whose next
// original comes first in the log.
func (b *batchBuilder) build(list drafts, nowMS int64) error {
	list = list.distinct() // targets with the same records share one batch
	for i := range list {
		open := list[i].queue.Open
		list[i].builder = record.NewBuilder().SetProducer(open.ProducerID, open.Epoch, open.Sequence)
	}
	heap.Init(&list)
	var m message
	for len(list) > 0 {
		d := &list[0]
		if err := b.payloads.readOriginal(d.next(), &m); err != nil {
			return err
		}
		b.add(d, &m, nowMS)
		if d.builder.Count() == d.queue.Open.Count {
			if err := d.finish(); err != nil {
				return err
			}
			// Remove the finished draft from the top. heap.Fix below restores the order.
			last := len(list) - 1
			list[0] = list[last]
			list = list[:last]
		}
		if len(list) > 1 {
			heap.Fix(&list, 0)
		}
	}
	return nil
}

var (
	sourceKey = []byte(header.Source)
	checkKey  = []byte(header.Check)
	errorKey  = []byte(header.Error)
	targetKey = []byte(header.Target)
)

// add adds the draft's next record, whose original is m, to the draft's batch.
func (b *batchBuilder) add(d *draft, m *message, nowMS int64) {
	next := d.next()
	// The batch's buffer is allocated only now, after its first record was read. The relay limits its memory, and the read of a large
	// record waits until there is room. A buffer that was allocated earlier would take memory during that wait.
	if d.builder.Count() == 0 {
		d.builder.Use(newBuffer(record.HeaderSize+d.lane.batchBytes)).SetCodec(m.codec, record.DefaultLevel)
	}
	b.text = append(b.text[:0], b.sourcePrefix...)
	b.text = strconv.AppendInt(b.text, m.sourceOffset, 10)
	b.headers = append(b.headers[:0], record.Header{Key: sourceKey, Value: b.text})
	switch next.Kind() {
	case state.Routed: // a routed record needs no further header
	case state.Check: // the lane notes the record, because the wait for an answer begins once the check is written
		b.headers = append(b.headers, record.Header{Key: checkKey, Value: strconv.AppendInt(nil, int64(next.CheckCount()), 10)})
		h, _ := header.Parse(m.Record) // the headers were validated when the relay first read the record
		d.lane.built.checks = append(d.lane.built.checks, checkedMessage{state.IDOf(h.ID), m.sourceOffset})
	default: // a record for the failed topic
		b.headers = append(b.headers, record.Header{Key: errorKey, Value: []byte(next.Kind().ErrorName())})
		if topic, ok := b.queues.TargetAtFault(next); ok {
			b.headers = append(b.headers, record.Header{Key: targetKey, Value: []byte(topic)})
		}
	}
	d.builder.AppendCopy(nowMS, &m.Record, header.IsKept, b.headers...)
}
