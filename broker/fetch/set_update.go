package fetch

import "github.com/gracchus-mq/gracchus/security/acl"

// update applies an incremental request to the set of its session.
func (s *partitionSet) update(req *Request) {
	s.queueWrongPositions() // first, because the removals below could free indexes that are in s.wrongPositions
	for i := range req.Partitions {
		s.put(&req.Partitions[i])
	}
	for _, k := range req.Forgotten {
		s.remove(k)
	}
}

// put adds or updates a partition, and queues it.
func (s *partitionSet) put(p *PartitionRequest) {
	index := s.findOrAdd(p.Key)
	s.entries[index].data = p.PartitionData
	s.entries[index].isNewlyRequested = true
	s.enqueue(index)
}

// markWrongPosition is called when a read finds that the leader has recorded a wrong position for the follower. For example,
// the follower's session is at offset 100. An abandoned fetch with offset 90 arrives late, and the leader records 90. The follower
// does not correct that, because its requests name only the partitions whose offsets have changed. queueWrongPositions does.
func (s *partitionSet) markWrongPosition(index uint32) {
	if s.wrongPositions == nil {
		s.wrongPositions = map[uint32]struct{}{}
	}
	s.wrongPositions[index] = struct{}{}
}

// queueWrongPositions treats the marked partitions as if the new request had named them with unchanged offsets. Their next read
// then makes the leader record the session's offsets again.
func (s *partitionSet) queueWrongPositions() {
	for index := range s.wrongPositions {
		s.entries[index].isNewlyRequested = true
		s.enqueue(index)
	}
	s.wrongPositions = nil
}

// setClient sets the client of the next read, with its rights. If the client has lost the right to read a topic, that topic's
// partitions are queued, so that the response has an error for them. A regained right needs nothing: a partition whose last
// result was an error is in the queue already.
func (s *partitionSet) setClient(client acl.Subject) {
	if s.subject == client {
		return
	}
	s.subject = client
	newlyDenied := false
	for _, t := range s.topics {
		denied := !s.mayRead(t.name)
		if denied && !t.denied {
			newlyDenied = true
		}
		t.denied = denied
	}
	if !newlyDenied {
		return
	}
	for index := range s.entries {
		if e := &s.entries[index]; e.used() && e.topic.denied {
			s.enqueue(uint32(index))
		}
	}
}

// mayRead reports whether the client may read a topic. It returns true for an empty name: that topic is unknown, and its
// lookup fails anyway.
func (s *partitionSet) mayRead(name string) bool {
	return name == "" || s.subject.Allowed(acl.Topic, name).Has(acl.Read)
}
