package group

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// A share group can assign a partition only after the share coordinator has initialized a state for it. The group first lists the
// partition as initializing, in one record of __consumer_offsets, so that no state is ever left behind. A shareJob then creates the state.
//
// A job normally covers only the partitions that are listed as initializing. But states can get lost. So at times, such as after
// loading, the group sets initializeAllAgain: the next job then covers the initialized partitions too. Existing states stay unchanged.

// initialize remembers the subscribed topics that do not exist yet, and starts a job for the subscribed partitions that
// need a state. It starts no job while another one is under way, or during the back-off after a failure. The end of that job or
// back-off sets s.topicsStale, which makes the group call this method again.
func (s *shareMembership) initialize(now time.Time, subscriptions []shareSubscription, free freeMemory, fx *effects) {
	view, _ := s.env.topics()
	bytesLeft := min(s.recordBytesLeft(), int(free)) // the names of the missing topics must fit into the record and into memory
	if foundMissingTopics := s.states.rememberMissingSubscriptions(view, s.sortedMembers(), bytesLeft); foundMissingTopics {
		s.writePartitionList()
	}
	if s.states.job != nil || !s.states.retryAt.IsZero() {
		return
	}
	s.startInitialization(now, subscriptions, free, fx)
}

// noteStateLeaders makes the next job initialize all partitions if a partition of __share_group_state has a new leader. After an
// unclean election that leader may lack states, and their partitions would deliver nothing for as long as the group has members.
func (s *shareMembership) noteStateLeaders(view *cluster.Snapshot) {
	t, exists := view.Topic(protocol.ShareGroupStateTopic)
	if !exists {
		return
	}
	var epochs int64
	for i := range t.Partitions {
		epochs += int64(t.Partitions[i].LeaderEpoch)
	}
	if epochs != s.states.stateLeaderEpochs {
		s.states.stateLeaderEpochs = epochs
		s.states.initializeAllAgain = true
		s.topicsStale = true
	}
}

// startInitialization lists the new partitions of the subscribed topics, and starts a job for all that need a state. A topic's new
// partitions must fit into two budgets: the size limit of the record, and the group's memory. Otherwise the topic is tried later.
func (s *shareMembership) startInitialization(now time.Time, subscriptions []shareSubscription, memoryBudget freeMemory, fx *effects) {
	job := &shareJob{kind: shareInitialize}
	listChanged := false
	recordBudget := s.recordBytesLeft()
	for _, sub := range subscriptions {
		t := sub.topic
		listed := s.states.listedTopics[t.ID]
		if listed != nil && listed.deleting { // the old states must be gone before new ones are created
			continue
		}
		if unlisted := unlistedPartitions(t, listed); len(unlisted) > 0 {
			recordGrowth := shareTopicRecordBytes(t.Name, len(unlisted))
			memoryGrowth := memorySize(recordGrowth + shareStateBytes)
			if recordGrowth > recordBudget || !memoryBudget.admitGrowth(memoryGrowth, fx) {
				fx.Do(shareFailed{errShareTooLarge}) // logs the error
				s.retryLater(now)
				continue
			}
			s.states.listAsInitializing(t, unlisted)
			listChanged = true
			recordBudget -= recordGrowth
			memoryBudget -= freeMemory(memoryGrowth)
		}
		s.states.addToInitialization(job, t)
	}
	s.states.initializeAllAgain = false // addToInitialization has obeyed it
	if listChanged {
		s.writePartitionList()
	}
	if len(job.partitions) > 0 {
		s.startJob(now, job, fx)
	}
}

var errShareTooLarge = apierror.New(kerr.PolicyViolation, "The partitions of the share group exceed max.message.bytes of "+
	"__consumer_offsets, or the groups use all of gracchus.group.memory.bytes.")

// unlistedPartitions returns the partitions of a topic that are not listed yet. listed is nil if the topic itself is not listed.
func unlistedPartitions(t *cluster.Topic, listed *shareTopicState) (numbers []int32) {
	for i := range t.Partitions {
		if n := t.Partitions[i].ID; listed == nil || !listed.has(n) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// addToInitialization adds to a job the listed partitions of a topic that need a state.
func (states *shareStates) addToInitialization(job *shareJob, t *cluster.Topic) {
	listed := states.listedTopics[t.ID]
	if listed == nil { // a topic without partitions
		return
	}
	partitions := listed.initializing
	if len(partitions) > 0 {
		job.hasNewPartitions = true
	}
	if states.initializeAllAgain {
		partitions = slices.Concat(partitions, listed.initialized)
	}
	for _, n := range partitions {
		offset := listed.startOffset(n)
		job.partitions = append(job.partitions, ShareOffset{Topic: t.Name, TopicID: t.ID, Partition: n, Offset: offset})
	}
}

// initializeIfNoMembers initializes the partitions that were added to the topics of a group without members, so that their records
// count as lag even before a member joins. In a group with members, the heartbeats do that.
func (s *shareMembership) initializeIfNoMembers(now time.Time, fx *effects) {
	view, ready := s.env.topics()
	writesFail := s.journal.failure != nil
	if len(s.members) > 0 || !ready || writesFail {
		return
	}
	s.forgetDeletedTopics()
	if topics := s.states.topicsWithPendingAdditions(view); len(topics) > 0 {
		// initialize takes whole topics, and itself picks the partitions that need a state.
		const unlimitedMemory = math.MaxInt // the limit on the size of the group's record still bounds the memory
		s.initialize(now, topics, unlimitedMemory, fx)
	}
	s.journal.flush(now, fx)
}

// topicsWithPendingAdditions returns the topics that have grown since the group began to use them, and whose added partitions are not
// all initialized yet.
func (states *shareStates) topicsWithPendingAdditions(view *cluster.Snapshot) (topics []shareSubscription) {
	for _, id := range states.listedTopics.ids() {
		t, exists := view.TopicByID(id)
		if !exists {
			continue
		}
		listed := states.listedTopics[id]
		addedCount := int(partitionCount(t) - listed.firstAdded) // firstAdded is the number of the first added partition
		initializedCount := listed.countInitializedFrom(listed.firstAdded)
		if initializedCount < addedCount {
			topics = append(topics, shareSubscription{topic: t})
		}
	}
	// Include the missing topics that exist by now. States are kept by topic id, so a topic must have one.
	for _, name := range states.missingTopics {
		if t, exists := view.Topic(name); exists && !t.ID.IsZero() && states.listedTopics[t.ID] == nil {
			topics = append(topics, shareSubscription{topic: t})
		}
	}
	return topics
}

// countInitializedFrom returns how many initialized partitions have the given number or a higher one.
func (t *shareTopicState) countInitializedFrom(partition int32) int {
	i, _ := slices.BinarySearch(t.initialized, partition)
	return len(t.initialized) - i
}
