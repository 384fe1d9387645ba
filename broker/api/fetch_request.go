package api

import (
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// fetchRequest reads a Fetch request in place. Its "forgotten" partitions are those that the client removes from its session (KIP-227).
// decode checks the whole request first. Iterations after it cannot fail.
//
//	for f.nextTopic() {
//		for f.nextPartition() {
//			use(f.topic, f.topicID, f.partition)
//		}
//	}
//	for f.nextForgottenTopic() {
//		for f.nextForgottenPartition() {
//			use(f.topic, f.topicID, f.partition.partition)
//		}
//	}
type fetchRequest struct {
	version        int16
	replicaID      int32 // −1 for a consumer
	replicaEpoch   int64 // a follower's broker epoch, else −1
	maxWaitMS      int32
	minBytes       int32
	maxBytes       int32
	readCommitted  bool
	wantsLastGap   bool // the request has protocol.LastGapTag
	sessionID      int32
	sessionEpoch   int32
	rack           []byte
	partitionCount int // in all topics, without forgotten ones

	// The current topic and partition. A topic has a name before version 13, and an id from then
	// on. Slices point into the request.
	topic     []byte
	topicID   protocol.TopicID
	partition fetchPartition

	// The state of the iterations. The counters go down to 0.
	r                   wire.Reader // reads the topics to fetch
	forgotten           wire.Reader // reads the forgotten topics
	topicsLeft          int
	partitionsLeft      int // in the current topic
	forgottenTopicsLeft int
}

type fetchPartition struct {
	partition          int32
	currentLeaderEpoch int32 // −1: none
	offset             int64
	lastFetchedEpoch   int32 // −1: none
	logStart           int64 // −1 for a consumer
	maxBytes           int32
}

// The minimum sizes of array elements in the request, in bytes and in any version. With them, ArrayLen refuses a length that
// the rest of the request cannot hold.
const (
	minFetchTopic     = 2
	minFetchPartition = 16
	minForgottenTopic = 2
	minPartitionIndex = 4
)

// A request may have only a limited number of topics and partitions ("elements"), because each takes memory. A forgotten
// partition takes little, so forgottenWeight of them count as one element.
const forgottenWeight = 8

// Values of fields that a version does not have.
const (
	noSession      = 0
	noSessionEpoch = -1
)

// decode reads the fields of the request, checks its arrays, and prepares the caller's iteration.
func (f *fetchRequest) decode(version int16, body []byte) error {
	*f = fetchRequest{
		version:      version,
		replicaID:    -1,
		replicaEpoch: -1,
		maxBytes:     1<<31 - 1,
		sessionID:    noSession,
		sessionEpoch: noSessionEpoch,
	}
	flexible := version >= 12 // each structure ends with tagged fields
	r := wire.NewReader(body, flexible)
	if version < 15 {
		f.replicaID = r.Int32()
	}
	f.maxWaitMS = r.Int32()
	f.minBytes = r.Int32()
	if version >= 3 {
		f.maxBytes = r.Int32()
	}
	if version >= 4 {
		f.readCommitted = r.Int8() == 1
	}
	if version >= 7 {
		f.sessionID = r.Int32()
		f.sessionEpoch = r.Int32()
	}
	f.topicsLeft = r.ArrayLen(minFetchTopic)
	f.r = r // a copy of a reader keeps its own position
	f.partitionCount, r = f.countPartitions()
	forgottenPartitionCount := 0
	if version >= 7 {
		f.forgottenTopicsLeft = r.ArrayLen(minForgottenTopic)
		f.forgotten = r
		forgottenPartitionCount, r = f.countForgottenPartitions()
	}
	if version >= 11 {
		f.rack = r.String()
	}
	r.Tags(f.readTag)
	if r.Failed() {
		return r.Err()
	}
	elements := f.topicsLeft + f.partitionCount + f.forgottenTopicsLeft + forgottenPartitionCount/forgottenWeight
	if elements > maxElementsIn(len(body)) {
		return tooManyElements(elements, len(body))
	}
	return nil
}

// countPartitions walks the topics to fetch, without changing f. rest reads what follows them. It has failed if they are malformed.
func (f *fetchRequest) countPartitions() (count int, rest wire.Reader) {
	walk := *f
	for walk.nextTopic() {
		for walk.nextPartition() {
			count++
		}
	}
	return count, walk.r
}

// countForgottenPartitions is like countPartitions, for the forgotten topics.
func (f *fetchRequest) countForgottenPartitions() (count int, rest wire.Reader) {
	walk := *f
	for walk.nextForgottenTopic() {
		for walk.nextForgottenPartition() {
			count++
		}
	}
	return count, walk.forgotten
}

// readTag reads one tagged field of the request. If it returns false, the request fails.
func (f *fetchRequest) readTag(tag int, b []byte) bool {
	const (
		clusterIDTag    = 0
		replicaStateTag = 1
		flexible        = true
	)
	r := wire.NewReader(b, flexible)
	switch {
	case tag == clusterIDTag: // only KRaft uses it, so it is checked and dropped
		r.NullableString()
	case tag == protocol.LastGapTag:
		f.wantsLastGap = true
	case tag == replicaStateTag && f.version < 15: // Kafka refuses it in these versions too
		return false
	case tag == replicaStateTag:
		f.replicaID = r.Int32()
		f.replicaEpoch = r.Int64()
		r.Tags(nil)
	}
	return !r.Failed()
}

func (f *fetchRequest) nextTopic() bool {
	if f.r.Failed() || f.topicsLeft == 0 {
		return false
	}
	f.topicsLeft--
	f.readTopic(&f.r)
	f.partitionsLeft = f.r.ArrayLen(minFetchPartition)
	if f.partitionsLeft == 0 {
		f.r.Tags(nil) // skips the tagged fields at the topic's end; otherwise nextPartition does that after the last partition
	}
	return !f.r.Failed()
}

func (f *fetchRequest) readTopic(r *wire.Reader) {
	if f.version >= 13 {
		f.topicID = r.UUID()
	} else {
		f.topic = r.String()
	}
}

func (f *fetchRequest) nextPartition() bool {
	if f.r.Failed() || f.partitionsLeft == 0 {
		return false
	}
	f.partitionsLeft--
	r := &f.r
	p := &f.partition
	*p = fetchPartition{currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStart: -1}
	p.partition = r.Int32()
	if f.version >= 9 {
		p.currentLeaderEpoch = r.Int32()
	}
	p.offset = r.Int64()
	if f.version >= 12 {
		p.lastFetchedEpoch = r.Int32()
	}
	if f.version >= 5 {
		p.logStart = r.Int64()
	}
	p.maxBytes = r.Int32()
	r.Tags(nil) // skips the tagged fields of the partition
	if f.partitionsLeft == 0 {
		r.Tags(nil) // skips those of the topic
	}
	return !r.Failed()
}

func (f *fetchRequest) nextForgottenTopic() bool {
	if f.forgotten.Failed() || f.forgottenTopicsLeft == 0 {
		return false
	}
	f.forgottenTopicsLeft--
	f.readTopic(&f.forgotten)
	f.partitionsLeft = f.forgotten.ArrayLen(minPartitionIndex)
	if f.partitionsLeft == 0 {
		f.forgotten.Tags(nil)
	}
	return !f.forgotten.Failed()
}

// nextForgottenPartition moves to the next partition to remove from the session. Only partition.partition is
// set.
func (f *fetchRequest) nextForgottenPartition() bool {
	if f.forgotten.Failed() || f.partitionsLeft == 0 {
		return false
	}
	f.partitionsLeft--
	f.partition = fetchPartition{partition: f.forgotten.Int32()}
	if f.partitionsLeft == 0 {
		f.forgotten.Tags(nil)
	}
	return !f.forgotten.Failed()
}
