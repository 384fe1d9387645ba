package group

import (
	"cmp"
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// offsetTable holds the committed offsets of a group. A coordinator may have millions of offsets,
// and adds them all when it loads its partitions. To make that cheap, the offsets of a topic are one slice,
// sorted by partition, which is the order in which they usually come. The price is that inserting or removing in the
// middle shifts all later entries. The zero value is empty.
type offsetTable struct {
	topics map[string]*topicOffsets
	n      int        // the number of offsets
	memory memorySize // the estimated bytes of the table, which count against the coordinator's limit
	// revision grows when the offset of a partition changes or is removed. It stays the same when
	// an idle consumer commits the same offset again. So a reader can tell whether there is anything new.
	revision uint64
}

// topicOffsets are the offsets of one topic. There is at least one.
type topicOffsets struct {
	entries  []offsetEntry    // sorted by partition
	optional []optionalFields // parallel to entries; nil if no entry has optional fields
}

// offsetEntry has the fields that every offset has. It has no pointers, so that the garbage
// collector does not scan the offsets.
type offsetEntry struct {
	partition   int32
	leaderEpoch int32
	offset      int64
	previous    int64 // the offset at the last call of TakeProgress; see OffsetProgress.Previous
	commitMS    int64
	batchOffset int64 // where the commit is in __consumer_offsets; of two commits, the one with the higher batchOffset wins
}

// optionalFields are the fields that few clients use.
type optionalFields struct {
	metadata string
	expireMS int64
}

var noOptionalFields = optionalFields{expireMS: NoExpiry}

// find returns the index of a partition, or the index at which to insert it.
func (of *topicOffsets) find(partition int32) (i int, found bool) {
	// Two shortcuts avoid the binary search. During a load, a new partition usually belongs at the end.
	if n := len(of.entries); n == 0 || of.entries[n-1].partition < partition {
		return n, false
	}
	// Usually all partitions have offsets, and then a partition's index is its number.
	i = int(partition)
	if i >= 0 && i < len(of.entries) && of.entries[i].partition == partition {
		return i, true
	}
	return slices.BinarySearchFunc(of.entries, partition, func(e offsetEntry, p int32) int { return cmp.Compare(e.partition, p) })
}

func (t *offsetTable) len() int { return t.n }

// has reports whether there are offsets of a topic.
func (t *offsetTable) has(topic string) bool { return t.topics[topic] != nil }

func (t *offsetTable) get(tp protocol.TopicPartition) (o storedOffset, ok bool) {
	of := t.topics[tp.Topic]
	if of == nil {
		return storedOffset{}, false
	}
	i, found := of.find(tp.Partition)
	if !found {
		return storedOffset{}, false
	}
	return of.get(i), true
}

// get returns the i-th offset.
func (of *topicOffsets) get(i int) storedOffset {
	e := &of.entries[i]
	optional := of.optionalAt(i)
	value := OffsetValue{
		Offset:      e.offset,
		LeaderEpoch: e.leaderEpoch,
		Metadata:    optional.metadata,
		CommitMS:    e.commitMS,
		ExpireMS:    optional.expireMS,
	}
	return storedOffset{value, e.batchOffset}
}

func (of *topicOffsets) optionalAt(i int) optionalFields {
	if of.optional == nil {
		return noOptionalFields
	}
	return of.optional[i]
}

// setOptional sets the optional fields of the i-th offset. It creates the slice only when the first offset needs it.
func (of *topicOffsets) setOptional(i int, f optionalFields) {
	switch {
	case of.optional != nil:
		of.optional[i] = f
	case f != noOptionalFields:
		of.optional = slices.Repeat([]optionalFields{noOptionalFields}, len(of.entries))
		of.optional[i] = f
	}
}

func (of *topicOffsets) insert(i int, e offsetEntry) {
	of.entries = slices.Insert(of.entries, i, e)
	if of.optional != nil {
		of.optional = slices.Insert(of.optional, i, noOptionalFields)
	}
}

func (of *topicOffsets) delete(i int) {
	of.entries = slices.Delete(of.entries, i, i+1)
	if of.optional != nil {
		of.optional = slices.Delete(of.optional, i, i+1)
	}
}

// put stores an offset, unless the table already has a later commit for that partition (see batchOffset). added reports whether
// the partition had no offset before.
func (t *offsetTable) put(tp protocol.TopicPartition, o storedOffset) (added bool) {
	of := t.topics[tp.Topic]
	if of == nil {
		of = t.addTopic(tp.Topic)
	}
	i, found := of.find(tp.Partition)
	if found && of.entries[i].batchOffset > o.batchOffset {
		return false
	}
	if !found || of.entries[i].offset != o.Offset {
		t.revision++
	}
	e := offsetEntry{partition: tp.Partition, leaderEpoch: o.LeaderEpoch, offset: o.Offset, commitMS: o.CommitMS, batchOffset: o.batchOffset}
	if found {
		t.memory -= of.size(i)
		e.previous = of.entries[i].previous
		of.entries[i] = e
	} else {
		e.previous = o.Offset
		of.insert(i, e)
		t.n++
	}
	of.setOptional(i, optionalFields{o.Metadata, o.ExpireMS})
	t.memory += of.size(i)
	return !found
}

func (t *offsetTable) addTopic(topic string) *topicOffsets {
	if t.topics == nil {
		t.topics = map[string]*topicOffsets{}
	}
	of := &topicOffsets{}
	t.topics[topic] = of
	t.memory += topicSize(topic)
	return of
}

// remove removes an offset, and reports whether there was one.
func (t *offsetTable) remove(tp protocol.TopicPartition) bool {
	of := t.topics[tp.Topic]
	if of == nil {
		return false
	}
	i, found := of.find(tp.Partition)
	if !found {
		return false
	}
	t.n--
	t.revision++
	t.memory -= of.size(i)
	if len(of.entries) == 1 { // it is the topic's last offset, so remove the whole topic
		t.memory -= topicSize(tp.Topic)
		delete(t.topics, tp.Topic)
		return true
	}
	of.delete(i)
	return true
}

// all iterates over the offsets: topics in no order, and the partitions of each topic in
// ascending order. The table must not change meanwhile.
func (t *offsetTable) all() iter.Seq2[protocol.TopicPartition, storedOffset] {
	return func(yield func(protocol.TopicPartition, storedOffset) bool) {
		for topic, of := range t.topics {
			for i := range of.entries {
				if !yield(protocol.TopicPartition{Topic: topic, Partition: of.entries[i].partition}, of.get(i)) {
					return
				}
			}
		}
	}
}
