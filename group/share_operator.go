package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
)

// An operator can reset or delete the offsets of a share group without members. The share coordinator stores those offsets, in one
// state for each partition. The group first writes its own list of these partitions (s.states.listedTopics) to __consumer_offsets.
// A shareJob then changes the states.

// operatorRefusal returns why an operator may not change states now.
func (s *shareMembership) operatorRefusal() error {
	_, ready := s.env.topics()
	switch {
	case len(s.members) > 0:
		return kerr.NonEmptyGroup
	case s.journal.failure != nil:
		return s.journal.failure
	case !ready, s.states.job != nil: // both are temporary, and clients retry after this error
		return errLoading
	}
	return nil
}

// setStartOffsets begins a job that replaces states with new ones. The group's epoch becomes at least minEpoch.
func (s *shareMembership) setStartOffsets(now time.Time, job *shareJob, minEpoch int32, free freeMemory, fx *effects) error {
	if err := s.operatorRefusal(); err != nil {
		return err
	}
	var partitions []partitionID
	names := map[protocol.TopicID]string{}
	recordGrowth := 0 // in bytes
	for _, p := range job.partitions {
		listed := s.states.listedTopics[p.TopicID]
		if listed != nil && listed.deleting {
			return errLoading // the client retries, and the deletion ends meanwhile
		}
		if _, counted := names[p.TopicID]; !counted && listed == nil {
			recordGrowth += shareTopicRecordBytes(p.Topic, 0)
		}
		if listed == nil || !listed.has(p.Partition) {
			const partitionNumberBytes = 4
			recordGrowth += partitionNumberBytes
		}
		partitions = append(partitions, partitionID{p.TopicID, p.Partition})
		names[p.TopicID] = p.Topic
	}
	if recordGrowth > s.recordBytesLeft() || !free.admitGrowth(memorySize(recordGrowth), fx) {
		return errShareTooLarge
	}
	view, _ := s.env.topics()
	for _, t := range shareTopicsOf(partitions) {
		topic, exists := view.TopicByID(t.ID)
		if !exists { // it was deleted a moment ago
			topic = &cluster.Topic{Name: names[t.ID], ID: t.ID}
		}
		s.states.listAsInitializing(topic, t.Partitions)
	}
	s.epoch = max(s.epoch, minEpoch)
	// The job runs only after the epoch's record is durable. A broker that is no longer the coordinator cannot write that record,
	// and therefore changes no state.
	s.writeEpoch()
	s.writePartitionList()
	s.startJob(now, job, fx)
	return nil
}

// deleteTopics begins a job that deletes the states of job.topics. Those topics must be in
// s.states.listedTopics.
func (s *shareMembership) deleteTopics(now time.Time, job *shareJob, fx *effects) {
	view, _ := s.env.topics()
	for _, id := range job.topics {
		s.states.listedTopics[id] = &shareTopicState{name: s.states.listedTopics[id].name, deleting: true}
	}
	job.addPartitions(view)
	s.writePartitionList()
	s.startJob(now, job, fx)
}

// resumeStateDeletion continues a deletion that has failed, or that another coordinator has begun.
func (s *shareMembership) resumeStateDeletion(now time.Time, fx *effects) {
	job := &shareJob{kind: shareDelete}
	for _, id := range s.states.listedTopics.ids() {
		if s.states.listedTopics[id].deleting {
			job.topics = append(job.topics, id)
		}
	}
	if len(job.topics) == 0 {
		return
	}
	if view, ready := s.env.topics(); !ready || s.states.job != nil {
		s.retryLater(now)
	} else {
		job.addPartitions(view)
		s.startJob(now, job, fx)
	}
}

// addPartitions adds all partitions of the job's topics. It takes them from view, because the group stores
// no partitions for a topic that it is deleting.
func (j *shareJob) addPartitions(view *cluster.Snapshot) {
	for _, id := range j.topics {
		if t, exists := view.TopicByID(id); exists {
			for i := range t.Partitions {
				j.partitions = append(j.partitions, ShareOffset{Topic: t.Name, TopicID: id, Partition: t.Partitions[i].ID})
			}
		}
	}
}
