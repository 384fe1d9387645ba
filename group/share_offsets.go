package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file handles the requests with which operators read, change and delete the offsets of a share group. The share coordinators store
// those offsets in states. A change therefore has two parts. First, a step of the group's state machine (a shareStep) starts a shareJob.
// Then the job changes the states at the share coordinators, and the request waits for it. If ctx ends first, the error is
// kerr.NotCoordinator, and the change may still take effect.
//
// Shares.states is the client of the share coordinators. shareMembership.states is one group's own list of its partitions with a state.

// ErrShareGroup is the error of Coordinator.DeleteGroup for a share group. The caller must use Shares.Delete instead.
var ErrShareGroup = apierror.New(kerr.GroupIDNotFound, "The group is a share group.")

// Partitions returns the partitions that a group has initialized, sorted by topic name. The list is
// empty if the group does not exist or is not a share group.
func (s *Shares) Partitions(id string) (partitions []ShareOffset, err error) {
	err = s.runStep(id, failIfMissing(errNoGroup(id)), func(_ time.Time, m *shareMembership, _ freeMemory, _ *effects) error {
		view, ready := m.env.topics()
		if !ready { // the broker does not know the cluster's topics yet
			return errLoading
		}
		for topicID, t := range m.states.listedTopics {
			if _, exists := view.TopicByID(topicID); exists {
				for _, n := range t.initialized {
					partitions = append(partitions, ShareOffset{Topic: t.name, TopicID: topicID, Partition: n})
				}
			}
		}
		return nil
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	slices.SortStableFunc(partitions, func(a, b ShareOffset) int { return cmp.Compare(a.Topic, b.Topic) })
	return partitions, err
}

// ShareSummary is the state of one share-partition without its record batches, or the error that prevented reading it.
type ShareSummary struct {
	state.Summary
	Err error
}

// Summaries reads the summaries of a group's partitions from the share coordinators, all at once. Result i belongs to
// partitions[i]. A partition that is listed twice is read only once.
func (s *Shares) Summaries(ctx context.Context, id string, partitions []ShareOffset) ([]ShareSummary, error) {
	distinct, places := distinctPartitions(partitions)
	read, ok := awaitAll(ctx, len(distinct), func(i int, done func(ShareSummary)) {
		key := state.Key{Group: id, TopicID: distinct[i].TopicID, Partition: distinct[i].Partition}
		s.states.ReadSummary(key, func(summary state.Summary, err error) { done(ShareSummary{summary, err}) })
	})
	if !ok {
		return nil, errNotCoordinator
	}
	summaries := make([]ShareSummary, len(partitions))
	for i, at := range places {
		summaries[i] = read[at]
	}
	return summaries, nil
}

// distinctPartitions removes repeated partitions from a list, and keeps the last offset of each.
// places[i] is the index in distinct of the partition list[i].
func distinctPartitions(list []ShareOffset) (distinct []ShareOffset, places []int) {
	known := map[partitionID]int{}
	places = make([]int, len(list))
	for i, o := range list {
		key := partitionID{o.TopicID, o.Partition}
		at, seen := known[key]
		if !seen {
			at = len(distinct)
			known[key] = at
			distinct = append(distinct, o)
		}
		distinct[at] = o
		places[i] = at
	}
	return distinct, places
}

// operate runs the function begin as a step, unless the group has members or cannot be changed now. If that step has started the
// job, operate waits for the job's result. Otherwise it returns the step's error, which is nil if there was nothing to do.
func (s *Shares) operate(ctx context.Context, id string, ifMissing missingGroupRule, job *shareJob, begin shareStep) error {
	if !isValidShareGroupID(id) {
		return kerr.InvalidGroupID
	}
	result := make(chan error, 1)
	jobStarted := false
	job.respondToOperator = func(err error) { result <- err }
	err := s.runStep(id, ifMissing, func(now time.Time, m *shareMembership, free freeMemory, fx *effects) error {
		err := m.operatorRefusal()
		if err == nil {
			err = begin(now, m, free, fx)
		}
		jobStarted = m.states.job == job
		return err
	})
	if !jobStarted {
		return err
	}
	select {
	case err = <-result:
		return err
	case <-ctx.Done():
		return errNotCoordinator
	}
}

func isValidShareGroupID(id string) bool { return id != "" && len(id) <= coordinator.MaxString }

// AlterOffsets handles an AlterShareGroupOffsets request for partitions that exist. It creates the group
// if necessary, and puts the result of each offset into its Err. The returned error is for the whole request, and wraps
// kerr.InvalidGroupID, NonEmptyGroup, UnsupportedVersion or PolicyViolation.
func (s *Shares) AlterOffsets(ctx context.Context, id string, offsets []ShareOffset) error {
	const noMinEpoch = 0
	if err := s.alter(ctx, id, offsets, noMinEpoch); err != nil {
		return err
	}
	fenced := func(o ShareOffset) bool { return errors.Is(o.Err, kerr.FencedStateEpoch) }
	if !slices.ContainsFunc(offsets, fenced) {
		return nil
	}
	// The share coordinator refuses to change a state that has a higher epoch than the group. Such a state belongs to an earlier group
	// of this name. If that group's records in __consumer_offsets were lost or replaced, the present group has started again from the
	// first epoch. So try again with the highest epoch of the states.
	summaries, err := s.Summaries(ctx, id, offsets)
	if err != nil {
		return err
	}
	newest := slices.MaxFunc(summaries, func(a, b ShareSummary) int { return cmp.Compare(a.StateEpoch, b.StateEpoch) })
	return s.alter(ctx, id, offsets, newest.StateEpoch)
}

// alter sets the start offsets, with a state epoch of at least minEpoch.
func (s *Shares) alter(ctx context.Context, id string, offsets []ShareOffset, minEpoch int32) error {
	if len(offsets) == 0 {
		return s.checkAlterable(id)
	}
	distinct, places := distinctPartitions(offsets)
	job := &shareJob{kind: shareReplace, partitions: distinct}
	err := s.operate(ctx, id, createIfMissing, job, func(now time.Time, m *shareMembership, free freeMemory, fx *effects) error {
		return m.setStartOffsets(now, job, minEpoch, free, fx)
	})
	if err != nil {
		return err
	}
	for i, at := range places {
		offsets[i].Err = job.partitions[at].Err
	}
	return nil
}

// checkAlterable handles a request without offsets. It only checks an existing group, and does not create a missing one.
func (s *Shares) checkAlterable(id string) error {
	if !isValidShareGroupID(id) {
		return kerr.InvalidGroupID
	}
	succeedIfMissing := missingGroupRule{create: false, err: nil}
	return s.runStep(id, succeedIfMissing, func(_ time.Time, m *shareMembership, _ freeMemory, _ *effects) error {
		return m.operatorRefusal()
	})
}

var errNoShareOffsets = apierror.New(kerr.UnknownTopicOrPartition, "There is no offset information to delete.")

// DeleteOffsets handles a DeleteShareGroupOffsets request for topics that exist. It returns the error
// of each topic. err wraps kerr.InvalidGroupID, GroupIDNotFound or NonEmptyGroup.
func (s *Shares) DeleteOffsets(ctx context.Context, id string, topics []protocol.TopicID) (results map[protocol.TopicID]error, err error) {
	job := &shareJob{kind: shareDelete}
	results = map[protocol.TopicID]error{} // has each requested topic, even if its error is nil
	err = s.operate(ctx, id, failIfMissing(errNoGroup(id)), job, func(now time.Time, m *shareMembership, _ freeMemory, fx *effects) error {
		for _, topic := range topics {
			if m.states.listedTopics[topic] == nil {
				results[topic] = errNoShareOffsets
			} else {
				results[topic] = nil
			}
		}
		// The request may repeat a topic. Going through the group's own list gives the job each topic once.
		for _, topic := range m.states.listedTopics.ids() {
			if _, requested := results[topic]; requested {
				job.topics = append(job.topics, topic)
			}
		}
		if len(job.topics) > 0 {
			m.deleteTopics(now, job, fx)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	// The job has a result for each partition. A topic gets the first error among its partitions.
	for _, p := range job.partitions {
		if results[p.TopicID] == nil {
			results[p.TopicID] = p.Err
		}
	}
	return results, nil
}

// Delete deletes the states of a group without members, and then the group. Errors are those of
// DeleteOffsets.
func (s *Shares) Delete(ctx context.Context, id string) error {
	job := &shareJob{kind: shareDelete, endsGroup: true}
	err := s.operate(ctx, id, failIfMissing(errNoGroup(id)), job, func(now time.Time, m *shareMembership, _ freeMemory, fx *effects) error {
		job.topics = m.states.listedTopics.ids()
		m.deleteTopics(now, job, fx)
		return nil
	})
	if err != nil {
		return err
	}
	return job.anyError()
}
