package group

import (
	"slices"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has three kinds of writes to __consumer_offsets. Each implements coordinator.Write: Size is a generous
// estimate of its bytes, Kind decides which writes may share a batch, and AppendTo adds its records to a batch.

// recordOverhead is an upper bound of a record's size in bytes without its strings: lengths,
// varints, and the numeric fields of an offset.
const recordOverhead = 64

// offsetsWrite writes the offsets of a commit. A *Commit is simply converted to this type, which saves
// allocating a separate write.
type offsetsWrite Commit

func (c *Commit) asWrite() *offsetsWrite { return (*offsetsWrite)(c) }

func (w *offsetsWrite) Size() (n int) {
	for i := range w.Offsets {
		o := &w.Offsets[i]
		n += recordOverhead + len(w.Group) + len(o.Topic) + len(o.Metadata)
	}
	return n
}

func (w *offsetsWrite) Kind() coordinator.Kind {
	if w.Producer == nil { // the commit is not part of a transaction
		return coordinator.Kind{}
	}
	return coordinator.Kind{Transactional: true, ProducerID: w.Producer.ID, ProducerEpoch: w.Producer.Epoch}
}

func (w *offsetsWrite) AppendTo(b *coordinator.BatchBuilder) {
	b.BaseSequence = 0 // as in Kafka's batches of offsets; the default would be "no sequence"
	for i := range w.Offsets {
		if o := &w.Offsets[i]; o.Err == nil { // an offset that was refused is not written
			value := o.value(w.timeMS)
			b.Key = appendOffsetKey(b.Key[:0], w.Group, o.Topic, o.Partition)
			b.Value = appendOffsetValue(b.Value[:0], &value)
			b.Add(w.timeMS)
		}
	}
}

// metadataWrite writes the metadata of a classic group: its protocol, leader and members.
type metadataWrite struct {
	group       string
	value       groupMetadataValue
	timeMS      int64
	replacement *staticReplacement // a static member that has rejoined with a new id, and waits for this write; or nil
}

func (w *metadataWrite) Size() int {
	// usualMaxName is the usual maximum size of the protocol name, and also of the leader's id. If they are
	// larger, the estimate is too low, which only affects how many writes share a batch.
	const usualMaxName = 1 << 10
	n := recordOverhead + len(w.group) + len(w.value.protocolType) + 2*usualMaxName
	for i := range w.value.members {
		m := &w.value.members[i]
		n += recordOverhead + len(m.id) + len(m.clientID) + len(m.clientHost) + len(m.subscription) + len(m.assignment)
		if m.instanceID != nil {
			n += len(*m.instanceID)
		}
	}
	return n
}

func (w *metadataWrite) Kind() coordinator.Kind { return coordinator.Kind{} }

func (w *metadataWrite) AppendTo(b *coordinator.BatchBuilder) {
	b.Key = appendGroupKey(b.Key[:0], w.group)
	b.Value = appendGroupMetadataValue(b.Value[:0], &w.value)
	b.Add(w.timeMS)
}

// tombstones is a write that deletes three kinds of records of a group, in the order of the fields.
type tombstones struct {
	groupID        string
	offsets        []protocol.TopicPartition // the committed offsets
	copyKeys       [][]byte                  // the keys of the copied offsets
	membershipKeys [][]byte                  // the keys of the records about the group's members and their assignments
	timeMS         int64
	response       durableResponse // runs when the write has ended; nil if no request waits for it
}

func (w *tombstones) empty() bool { return len(w.offsets)+len(w.copyKeys)+len(w.membershipKeys) == 0 }

// respond passes the result of the write to the request that waits for it, if there is one.
func (w *tombstones) respond(err error, fx *effects) {
	switch {
	case w.response == nil:
	case err != nil:
		respondWithError(w.response, err, fx)
	default:
		fx.Do(w.response)
	}
}

func (w *tombstones) Size() int {
	n := 0
	for _, key := range slices.Concat(w.copyKeys, w.membershipKeys) {
		n += recordOverhead + len(key)
	}
	for _, tp := range w.offsets {
		n += recordOverhead + len(w.groupID) + len(tp.Topic)
	}
	return n
}

// Kind makes the write unacknowledged, like acks=0: it is done when the leader has it. As in Kafka, tombstones are
// written even if too few replicas are in sync.
func (w *tombstones) Kind() coordinator.Kind { return coordinator.Kind{Unacknowledged: true} }

func (w *tombstones) AppendTo(b *coordinator.BatchBuilder) {
	for _, tp := range w.offsets {
		b.Key = appendOffsetKey(b.Key[:0], w.groupID, tp.Topic, tp.Partition)
		b.AddTombstone(w.timeMS)
	}
	for _, key := range slices.Concat(w.copyKeys, w.membershipKeys) {
		b.Key = append(b.Key[:0], key...)
		b.AddTombstone(w.timeMS)
	}
}
