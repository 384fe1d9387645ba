package api

import (
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

const firstProduceByID = 13

// produceRequest reads a Produce request without copying it. decode checks the whole request first, so that a
// malformed request has no effect. After decode has succeeded, this loop cannot fail:
//
//	for p.nextTopic() {
//		for p.nextPartition() {
//			use(p.topic, p.partition, p.records)
//		}
//	}
type produceRequest struct {
	version         int16
	transactionalID []byte // nil if null
	acks            int16
	timeoutMS       int32
	topics          int // number of topics that have partitions
	allPartitions   int // number of partitions of all topics
	recordBytes     int // in all partitions

	// The current topic and partition. topic and records are slices of the request.
	topic      []byte // the name, or the 16 bytes of the id
	partitions int    // number of partitions of topic
	partition  int32
	records    []byte // nil if null

	r              wire.Reader
	topicsLeft     int
	partitionsLeft int
}

// The minimum sizes of a topic and a partition in the request, in bytes, in any version. With them, ArrayLen refuses a count
// that the rest of the request cannot hold.
const (
	minProduceTopic     = 2
	minProducePartition = 5
)

// decode reads the fields of the request, and walks its arrays once to check and count them. It then rewinds to the first
// topic.
func (p *produceRequest) decode(version int16, body []byte) error {
	flexible := version >= 9
	*p = produceRequest{version: version, r: wire.NewReader(body, flexible)}
	if version >= 3 {
		p.transactionalID = p.r.NullableString()
	}
	p.acks = p.r.Int16()
	p.timeoutMS = p.r.Int32()
	p.topicsLeft = p.r.ArrayLen(minProduceTopic)
	start := *p // includes the reader's position, for the rewind
	for p.nextTopic() {
		p.allPartitions += p.partitions
		if p.partitions > 0 {
			p.topics++
		}
		for p.nextPartition() {
			p.recordBytes += len(p.records)
		}
	}
	p.r.Tags(nil)
	if p.r.Failed() {
		return p.r.Err()
	}
	// Each topic and partition costs work and space in the response, so their number is limited by the size of the request.
	if n := start.topicsLeft + p.allPartitions; n > maxElementsIn(len(body)) {
		return tooManyElements(n, len(body))
	}
	// Rewind, but keep the counts.
	start.topics = p.topics
	start.allPartitions = p.allPartitions
	start.recordBytes = p.recordBytes
	*p = start
	return nil
}

// nextTopic moves to the next topic, after all partitions of the current one.
func (p *produceRequest) nextTopic() bool {
	if p.r.Failed() || p.topicsLeft == 0 {
		return false
	}
	p.topicsLeft--
	if p.version >= firstProduceByID {
		p.topic = p.r.Take(len(protocol.TopicID{}))
	} else {
		p.topic = p.r.String()
	}
	p.partitions = p.r.ArrayLen(minProducePartition)
	p.partitionsLeft = p.partitions
	if p.partitions == 0 {
		p.r.Tags(nil) // tags of the topic, which nextPartition otherwise skips after the last partition
	}
	return !p.r.Failed()
}

func (p *produceRequest) findTopic(s *cluster.Snapshot) (topic *cluster.Topic, known bool) {
	if p.version >= firstProduceByID {
		return s.TopicByID(protocol.TopicID(p.topic))
	}
	return s.Topic(string(p.topic))
}

func (p *produceRequest) nextPartition() bool {
	if p.r.Failed() || p.partitionsLeft == 0 {
		return false
	}
	p.partitionsLeft--
	p.partition = p.r.Int32()
	p.records = p.r.NullableBytes()
	p.r.Tags(nil) // tags of the partition
	if p.partitionsLeft == 0 {
		p.r.Tags(nil) // tags of the topic
	}
	return !p.r.Failed()
}
