package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A share group changes its states with jobs, one job at a time. Either the group itself starts a job, or an operator's request does.
// s.states has the current job, and the group's list of the partitions that have a state.

// shareJob is the action that changes states at the share coordinator. It runs as soon as the group's records about the change
// are durable. It sends its requests (share_job_run.go), and endJob takes the results.
type shareJob struct {
	owner             *shareMembership
	kind              shareJobKind
	epoch             int32 // the group's epoch when the job began; it is sent as the state epoch
	partitions        []ShareOffset
	topics            []protocol.TopicID // only for shareDelete; includes deleted topics, which have no entry in partitions
	hasNewPartitions  bool               // the job initializes partitions that cannot be assigned yet
	endsGroup         bool               // the group is deleted if the job succeeds
	respondToOperator func(error)        // nil if the group started the job itself

	err error // set if the job has failed as a whole; the errors of single partitions are in partitions
}

type shareJobKind int8

const (
	shareInitialize shareJobKind = iota // creates the states that do not exist yet
	shareReplace                        // overwrites states with new start offsets
	shareDelete
)

// ShareOffset is a partition of a share group with a start offset, and the result of changing it.
type ShareOffset struct {
	Topic     string
	TopicID   protocol.TopicID
	Partition int32
	Offset    int64
	Err       error
}

func (j *shareJob) fail(err error) { j.err = err }

// anyError returns the error of the whole job, or else the first error of a partition.
func (j *shareJob) anyError() error {
	if j.err != nil {
		return j.err
	}
	for i := range j.partitions {
		if err := j.partitions[i].Err; err != nil {
			return err
		}
	}
	return nil
}

// startJob queues a job behind the group's records in the journal.
func (s *shareMembership) startJob(now time.Time, job *shareJob, fx *effects) {
	job.owner = s
	job.epoch = s.epoch
	s.states.job = job
	s.journal.runWhenDurable(s.journal.end(), job, fx)
	s.journal.flush(now, fx)
}

// endJob applies the results of a job. If mustDeleteGroup is true, the caller must delete the group and respond to the operator.
func (s *shareMembership) endJob(now time.Time, job *shareJob, fx *effects) (mustDeleteGroup bool) {
	s.states.job = nil
	s.topicsStale = true // makes the next heartbeat look for partitions to assign or to initialize
	if err := job.anyError(); err != nil {
		s.noteJobFailure(now, job.kind, err, fx)
	} else {
		s.states.retryBackoff = 0
		if job.endsGroup {
			return true
		}
	}
	failedAsWhole := job.err != nil
	if !failedAsWhole { // even if some partitions have failed, the results of the others count
		if changed := s.states.applyResults(job); changed {
			s.writePartitionList()
			s.assignedAt = time.Time{} // the next assignment need not wait for the assignment interval
		}
	}
	if job.respondToOperator != nil {
		s.journal.runWhenDurable(s.journal.end(), operatorResponse{job}, fx)
	}
	s.releaseHeldHeartbeats(now, fx)
	s.initializeIfNoMembers(now, fx) // a group without members has no heartbeat that would start the next job
	s.journal.flush(now, fx)
	return false
}

// noteJobFailure logs the error of a job that has failed wholly or in part, and prepares another attempt.
func (s *shareMembership) noteJobFailure(now time.Time, kind shareJobKind, err error, fx *effects) {
	if kind == shareInitialize {
		// Most initializations cover only new partitions. Some cover all, to recreate lost states, such as the first one after the group
		// was loaded. The failed job may have been of either sort, so the next one covers all.
		s.states.initializeAllAgain = true
	}
	s.retryLater(now)
	fx.Do(shareFailed{err})
}

// minShareRetry is the wait after the first job that fails. It doubles up to
// group.share.initialize.retry.interval.ms.
const minShareRetry = time.Second

// retryLater begins a back-off, unless one is running. The back-offs grow up to a limit, until a job succeeds.
func (s *shareMembership) retryLater(now time.Time) {
	if states := &s.states; states.retryAt.IsZero() {
		states.retryBackoff = backoff.Policy{First: minShareRetry, Max: s.env.Broker.Share.InitializeRetry}.Next(states.retryBackoff)
		states.retryAt = now.Add(states.retryBackoff)
	}
}

// applyResults applies the results of a job to the group's list of partitions, and reports whether that has changed.
func (states *shareStates) applyResults(job *shareJob) (changed bool) {
	var succeeded []partitionID
	failed := map[protocol.TopicID]bool{}
	for _, p := range job.partitions {
		if p.Err == nil {
			succeeded = append(succeeded, partitionID{p.TopicID, p.Partition})
		} else {
			failed[p.TopicID] = true
		}
	}
	for _, id := range job.topics { // only a deletion has topics
		if !failed[id] {
			delete(states.listedTopics, id)
			changed = true
		}
	}
	if job.kind != shareDelete {
		for _, t := range shareTopicsOf(succeeded) {
			if states.listedTopics.markInitialized(t) {
				changed = true
			}
		}
	}
	return changed
}

// releaseHeldHeartbeats answers the heartbeats that were held back until the partitions of a job could be assigned.
func (s *shareMembership) releaseHeldHeartbeats(now time.Time, fx *effects) {
	hasHeldHeartbeats := !s.answerHeldAt.IsZero()
	if view, ready := s.env.topics(); ready && hasHeldHeartbeats {
		// The job may have made more partitions assignable. If so, begin a new group epoch, which leads to a new assignment.
		var noMemberChange cause
		s.updateEpoch(shareSubscriptions(view, s.sortedMembers()), noMemberChange, fx)
		s.answerHeldHeartbeats(now, fx)
	}
}
