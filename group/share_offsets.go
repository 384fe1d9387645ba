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

// This file has the requests of operators about the states of a share group. They wait for the share
// coordinators. If ctx ends first, the error is kerr.NotCoordinator, and a change may still be made.

// ErrShareGroup is the error of Coordinator.DeleteGroup for a group that Shares.Delete must delete.
var ErrShareGroup = apierror.New(kerr.GroupIDNotFound, "The group is a share group.")

// Partitions returns the partitions that a group has initialized, by topic name. A group that does not
// exist has none, and so has a group of another type.
func (s *Shares) Partitions(id string) (partitions []ShareOffset, err error) {
	err = s.step(id, errNoGroup(id), func(_ time.Time, m *shareMembership, _ room, _ *effects) error {
		view, ready := m.env.topics()
		if !ready {
			return errLoading
		}
		for topicID, t := range m.states.partitions {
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

// ShareSummary is the summary of one share-partition, or why it is not known.
type ShareSummary struct {
	state.Summary
	Err error
}

// Summaries reads the summaries of a group's partitions from the share coordinators.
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

// distinctPartitions returns each partition once, with its last offset. places has the index in distinct
// for each element of the list.
func distinctPartitions(list []ShareOffset) (distinct []ShareOffset, places []int) {
	known, places := map[partitionID]int{}, make([]int, len(list))
	for i, o := range list {
		key := partitionID{o.TopicID, o.Partition}
		at, seen := known[key]
		if !seen {
			at, known[key] = len(distinct), len(distinct)
			distinct = append(distinct, o)
		}
		distinct[at], places[i] = o, at
	}
	return distinct, places
}

// operate takes a step that may begin a job, and waits for that job.
func (s *Shares) operate(ctx context.Context, id string, missing error, job *shareJob, begin shareStep) error {
	if id == "" || len(id) > coordinator.MaxString {
		return kerr.InvalidGroupID
	}
	result, begun := make(chan error, 1), false
	job.done = func(err error) { result <- err }
	err := s.step(id, missing, func(now time.Time, m *shareMembership, left room, fx *effects) error {
		err := m.operatorRefusal()
		if err == nil {
			err = begin(now, m, left, fx)
		}
		begun = m.states.job == job
		return err
	})
	if !begun {
		return err
	}
	select {
	case err = <-result:
		return err
	case <-ctx.Done():
		return errNotCoordinator
	}
}

var errNothingToAlter = errors.New("there is no offset to alter")

// AlterOffsets handles an AlterShareGroupOffsets request for partitions that exist. It creates the group
// if necessary, and sets the Err of each offset unless it returns an error. Errors wrap
// kerr.InvalidGroupID, NonEmptyGroup, UnsupportedVersion and PolicyViolation.
func (s *Shares) AlterOffsets(ctx context.Context, id string, offsets []ShareOffset) error {
	err := s.alter(ctx, id, offsets, 0)
	if err != nil || !slices.ContainsFunc(offsets, func(o ShareOffset) bool { return errors.Is(o.Err, kerr.FencedStateEpoch) }) {
		return err
	}
	// The states are older than the group: its records were lost, or replaced under Kafka 3.9.
	summaries, err := s.Summaries(ctx, id, offsets)
	if err != nil {
		return err
	}
	newest := slices.MaxFunc(summaries, func(a, b ShareSummary) int { return cmp.Compare(a.StateEpoch, b.StateEpoch) })
	return s.alter(ctx, id, offsets, newest.StateEpoch)
}

func (s *Shares) alter(ctx context.Context, id string, offsets []ShareOffset, minEpoch int32) error {
	distinct, places := distinctPartitions(offsets)
	job := &shareJob{kind: shareReplace, partitions: distinct}
	var missing error
	if len(offsets) == 0 {
		missing = errNothingToAlter
	}
	err := s.operate(ctx, id, missing, job, func(now time.Time, m *shareMembership, left room, fx *effects) error {
		if len(offsets) == 0 {
			return nil
		}
		return m.replace(now, job, minEpoch, left, fx)
	})
	if err == nil {
		for i, at := range places {
			offsets[i].Err = job.partitions[at].Err
		}
	} else if err == errNothingToAlter {
		return nil
	}
	return err
}

var errNoShareOffsets = apierror.New(kerr.UnknownTopicOrPartition, "There is no offset information to delete.")

// DeleteOffsets handles a DeleteShareGroupOffsets request for topics that exist. It returns the error
// of each topic. err wraps kerr.InvalidGroupID, GroupIDNotFound or NonEmptyGroup.
func (s *Shares) DeleteOffsets(ctx context.Context, id string, topics []protocol.TopicID) (failed map[protocol.TopicID]error, err error) {
	job, failed := &shareJob{kind: shareDelete}, map[protocol.TopicID]error{}
	err = s.operate(ctx, id, errNoGroup(id), job, func(now time.Time, m *shareMembership, _ room, fx *effects) error {
		for _, topic := range topics {
			if m.states.partitions[topic] == nil {
				failed[topic] = errNoShareOffsets
			} else {
				failed[topic] = nil
			}
		}
		for _, topic := range m.states.partitions.ids() {
			if _, asked := failed[topic]; asked {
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
	for _, p := range job.partitions {
		failed[p.TopicID] = cmp.Or(failed[p.TopicID], p.Err)
	}
	return failed, nil
}

// Delete deletes the states of a group without members, and then the group. Errors are those of
// DeleteOffsets.
func (s *Shares) Delete(ctx context.Context, id string) error {
	job := &shareJob{kind: shareDelete, endsGroup: true}
	err := s.operate(ctx, id, errNoGroup(id), job, func(now time.Time, m *shareMembership, _ room, fx *effects) error {
		job.topics = m.states.partitions.ids()
		m.deleteTopics(now, job, fx)
		return nil
	})
	if err != nil {
		return err
	}
	return job.failure()
}
