package group

// This file estimates the memory of groups, so that the coordinator can refuse requests that would exceed
// gracchus.group.memory.bytes.

// The memory that the parts of a group take, in bytes, without strings and metadata. TestMemorySize
// compares the numbers with the heap.
const (
	groupBytes          = 400
	classicBytes        = 500 // a classic membership without members
	memberBytes         = 450
	protocolBytes       = 56
	pendingMemberBytes  = 110 // a member id that was handed out, but with which no client has joined yet
	topicBytes          = 190 // a topic with offsets, including the group's entry in the index from topics to groups
	offsetBytes         = 50
	optionalFieldsBytes = 30  // in addition, for an offset with metadata or an expiry time
	openOffsetBytes     = 150 // an offset in an open transaction

	consumerBytes          = 1700 // a consumer membership without members
	consumerMemberBytes    = 480
	assignedPartitionBytes = 100 // a partition in a member's target, in its current assignment, and in the index of owners
	subscriptionBytes      = 250
	subscribedTopicBytes   = 60
)

// memorySize is what a group takes in memory, in bytes. It is kept up to date with every change
// of members, protocols, assignments, pending member ids and offsets.
type memorySize int

// freeMemory is the number of bytes by which a group may grow while it handles one request or event.
type freeMemory int

// admitGrowth reports whether the group is allowed to grow by n bytes. If not, it sets fx.NoRoom, so that the coordinator counts
// the refusal.
func (free freeMemory) admitGrowth(n memorySize, fx *effects) bool {
	if n <= 0 || freeMemory(n) <= free {
		return true
	}
	fx.NoRoom = true
	return false
}

func protocolsSize(protocols []Protocol) (n memorySize) {
	for _, p := range protocols {
		n += protocolBytes + memorySize(len(p.Name)+len(p.Metadata))
	}
	return n
}

func (m *classicMember) size() memorySize {
	n := memberBytes + memorySize(len(m.id)+len(m.clientID)+len(m.clientHost)+len(m.assignment))
	if m.instanceID != nil {
		n += memorySize(len(*m.instanceID))
	}
	return n + protocolsSize(m.protocols)
}

func pendingMemberSize(id string) memorySize { return pendingMemberBytes + memorySize(len(id)) }

func topicSize(topic string) memorySize { return topicBytes + memorySize(len(topic)) }

// size is what the i-th offset takes, without its topic.
func (of *topicOffsets) size(i int) memorySize { return offsetSize(of.optionalAt(i)) }

func offsetSize(f optionalFields) memorySize {
	if f == noOptionalFields {
		return offsetBytes
	}
	return offsetBytes + optionalFieldsBytes + memorySize(len(f.metadata))
}

func openOffsetSize(topic, metadata string) memorySize {
	return openOffsetBytes + memorySize(len(topic)+len(metadata))
}

// assignmentsSize is what the members' assignments take in a write of the group's metadata. w is nil if there is no write.
func (w *metadataWrite) assignmentsSize() (n memorySize) {
	if w == nil {
		return 0
	}
	for i := range w.value.members {
		n += memorySize(len(w.value.members[i].assignment))
	}
	return n
}

// commitGrowth returns how much a commit adds to the group's memory. It first makes a cheap estimate, which treats all offsets as
// new and so may be too high. It looks up the offsets that the commit replaces only if that estimate exceeds the free memory.
func (s *offsets) commitGrowth(c *Commit, free freeMemory) (n memorySize) {
	if c.Producer != nil { // a transaction's offsets are kept beside the committed ones, and replace none yet
		for i := range c.Offsets {
			n += openOffsetSize(c.Offsets[i].Topic, c.Offsets[i].Metadata)
		}
		return n
	}
	n = (&offsetTable{}).growth(c) // in an empty table, all offsets are new
	if freeMemory(n) <= free {
		return n
	}
	return s.committed.growth(c)
}

// growth returns how much a commit adds to the memory of the table. The result can be too small if
// the commit lists a topic or partition more than once.
func (t *offsetTable) growth(c *Commit) (n memorySize) {
	for i := range c.Offsets {
		o := &c.Offsets[i]
		isFirstOfTopic := i == 0 || c.Offsets[i-1].Topic != o.Topic
		if isFirstOfTopic && !t.has(o.Topic) {
			n += topicSize(o.Topic)
		}
		n += offsetSize(optionalFields{o.Metadata, o.ExpireMS})
		if old, ok := t.get(o.TopicPartition()); ok {
			n -= offsetSize(optionalFields{old.Metadata, old.ExpireMS})
		}
	}
	return n
}
