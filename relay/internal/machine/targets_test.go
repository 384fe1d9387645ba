package machine

import (
	"errors"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// topic is a target with the rules of a Kafka leader for idempotent producers.
type topic struct {
	partitions int32
	maxBytes   int  // 0: no limit
	compacted  bool // it refuses records without a key
	nameless   bool // its refusals name no records
	down       bool
	hidden     bool // the view does not have it yet
	copies     []written
	producers  map[producerKey]*producer
}

type producerKey struct {
	partition int32
	id        int64
}

type producer struct {
	epoch int16
	last  [][2]int32 // the first and last sequence numbers of up to five batches
}

// written is a copy in a target.
type written struct {
	partition  int32
	key, value string
	headers    []string // NAME=VALUE
	timestamp  int64
	atMS       int64
	codec      record.Codec
}

func (c written) header(name string) string {
	for _, h := range c.headers {
		if value, ok := strings.CutPrefix(h, name+"="); ok {
			return value
		}
	}
	return ""
}

type topics map[string]*topic

func (ts topics) partitions(name string) int32 {
	if t := ts[name]; t != nil && !t.hidden {
		return t.partitions
	}
	return 0
}

func (ts topics) send(s Send, nowMS int64) Result {
	r := Result{Target: s.Target, Outcome: Retry, Err: errors.New("not now")}
	switch t := ts[s.Target.Topic]; {
	case s.Batch == nil && t == nil:
		r.Outcome = NoTopic
	case s.Batch == nil && s.Target.Partition >= t.partitions:
		r.Outcome = NoPartition
	case s.Batch == nil || t == nil || t.down:
	default:
		r.Outcome, r.Invalid = t.append(s.Target, s.Batch, nowMS)
	}
	return r
}

func (t *topic) append(tp protocol.TopicPartition, b record.Batch, nowMS int64) (_ Outcome, invalid []int32) {
	if t.maxBytes > 0 && len(b) > t.maxBytes {
		return TooLarge, nil
	}
	var copies []written
	for r, err := range b.Records(1 << 30) {
		if err != nil {
			panic(err)
		}
		c := written{partition: tp.Partition, key: string(r.Key), value: string(r.Value), timestamp: b.Timestamp(r), atMS: nowMS, codec: b.Codec()}
		for h := range r.Headers() {
			c.headers = append(c.headers, string(h.Key)+"="+string(h.Value))
		}
		if copies = append(copies, c); t.compacted && r.Key == nil {
			invalid = append(invalid, r.OffsetDelta)
		}
	}
	if len(invalid) > 0 && t.nameless {
		return Refused, nil
	} else if len(invalid) > 0 {
		return Refused, invalid
	}
	if t.producers == nil {
		t.producers = map[producerKey]*producer{}
	}
	key, sequences := producerKey{tp.Partition, b.ProducerID()}, [2]int32{b.BaseSequence(), b.LastSequence()}
	switch p := t.producers[key]; {
	case p == nil || b.ProducerEpoch() > p.epoch && b.BaseSequence() == 0:
		t.producers[key] = &producer{b.ProducerEpoch(), [][2]int32{sequences}}
	case b.ProducerEpoch() != p.epoch:
		return OutOfOrder, nil
	default:
		for _, known := range p.last {
			if known == sequences {
				return Written, nil
			}
		}
		if b.BaseSequence() != p.last[len(p.last)-1][1]+1 {
			return OutOfOrder, nil
		}
		p.last = append(p.last[max(len(p.last)-4, 0):], sequences)
	}
	t.copies = append(t.copies, copies...)
	return Written, nil
}
