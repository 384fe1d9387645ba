package group

import (
	"time"
)

// shareStates is what a share group knows of its states at the share coordinator, which stores one for each partition of the group.
//
// The group lists the partitions that may have a state, in one record of __consumer_offsets. It lists a partition before a
// shareJob creates the state, so that no state is ever left behind.
type shareStates struct {
	listedTopics sharePartitions // the listed partitions, by topic id
	// missingTopics has the names of topics that the group wants but that did not exist. Either they were deleted, or a member
	// subscribed before they were created. Once such a topic is created, the group reads it from offset 0. The newest name comes last.
	missingTopics []string
	memory        memorySize
	revision      uint32 // grows with each change, so that the coordinator updates its index of the groups by topic
	// initializeAllAgain makes the next job initialize all subscribed partitions, even those that are listed as initialized. That
	// leaves existing states unchanged, and recreates states that were lost together with __share_group_state. It is set when the
	// group is loaded, when it gets its first member, after a failed initialization, and by noteStateLeaders.
	initializeAllAgain bool
	stateLeaderEpochs  int64 // the sum of the leader epochs of __share_group_state, as of the last heartbeat

	job          *shareJob     // the job that is under way, or nil
	retryAt      time.Time     // after a failed job, the group starts no job of its own before this time; otherwise zero
	retryBackoff time.Duration // the current back-off between failed jobs
}

// recount updates states.memory and states.revision. Call it after each change of states.listedTopics or states.missingTopics.
func (states *shareStates) recount() {
	states.revision++
	topicOverheadBytes := len(states.listedTopics) * shareStateBytes
	states.memory = memorySize(states.recordBytes() + topicOverheadBytes)
}

// recordBytes is an upper bound of the size of the record that stores states.listedTopics and states.missingTopics.
func (states *shareStates) recordBytes() int {
	return states.listedTopics.recordBytes() + topicNameBytes(states.missingTopics...)
}

// isRunningOperatorJob reports whether an operator's job is under way. No member may join meanwhile.
func (states *shareStates) isRunningOperatorJob() bool {
	return states.job != nil && states.job.respondToOperator != nil
}

// isInitializingNewPartitions reports whether a job is under way that initializes new partitions, which members are waiting for.
func (states *shareStates) isInitializingNewPartitions() bool {
	return states.job != nil && states.job.hasNewPartitions
}

// writePartitionList queues the record that stores the listed partitions and the missing topics.
func (s *shareMembership) writePartitionList() {
	s.states.recount()
	s.journal.add(groupKey(keySharePartitions, s.groupID), encodeSharePartitions(s.states.listedTopics, s.states.missingTopics...))
}

// forgetDeletedTopics moves the topics that no longer exist from the listed partitions to the
// missing topics. The share coordinator deletes their states by itself.
func (s *shareMembership) forgetDeletedTopics() {
	view, ready := s.env.topics()
	before := len(s.states.listedTopics)
	for _, id := range s.states.listedTopics.ids() {
		if _, exists := view.TopicByID(id); ready && !exists {
			t := s.states.listedTopics[id]
			if s.env.MayReturn != nil && s.env.MayReturn(t.name) { // after a restore from a backup, the topic may come back
				continue
			}
			delete(s.states.listedTopics, id)
			if !t.deleting {
				s.states.rememberMissingTopic(t.name, s.recordBytesLeft())
			}
		}
	}
	if len(s.states.listedTopics) < before {
		s.writePartitionList()
	}
}

// recordBytesLeft returns by how many bytes the record that lists the partitions can grow, and still fit into one batch.
func (s *shareMembership) recordBytesLeft() int {
	return s.env.recordLimit(s.groupID) - s.states.recordBytes()
}
