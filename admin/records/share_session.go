package records

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file is the client's side of ShareFetch and ShareAcknowledge (KIP-932).

// shareSession is a worker's share session with one broker. The session ends with its connection, and kgo closes the
// connection if the context of a request ends.
type shareSession struct {
	broker        kmsg.Requestor
	group, member string
	epoch         int32            // of the next request; 0 opens a session
	partitions    []sharePartition // the partitions that the broker has in the session
	canRenew      bool             // the broker can renew the locks of records
	lockDuration  time.Duration    // how long the worker may hold a record
}

// shareFetchError is the error of one partition in a fetch.
type shareFetchError struct {
	sharePartition
	err error
}

func (e *shareFetchError) Error() string { return fmt.Sprintf("partition %d: %v", e.partition, e.err) }

func (e *shareFetchError) Unwrap() error { return e.err }

// advanceEpoch is called with the result of each request. After an error, the next request opens a new session.
func (s *shareSession) advanceEpoch(err error) {
	s.epoch = s.epoch%math.MaxInt32 + 1 // MaxInt32 is followed by 1, because 0 would open a new session
	if err != nil {
		s.epoch = 0
		s.partitions = nil
	}
}

// fetch acquires records. The parameter most limits their number. If partitions have errors, fetch returns the first error
// together with the records of the other partitions.
func (s *shareSession) fetch(
	ctx context.Context, partitions []sharePartition, most int32, wait time.Duration,
) (got []*acquiredRecords, err error) {
	const recordLimitMode = 1 // in the default mode, the broker exceeds MaxRecords to hand out whole batches
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID = &s.group
	req.MemberID = &s.member
	req.ShareSessionEpoch = s.epoch
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = 1
	req.MaxBytes = fetchBytes
	req.MaxRecords = most
	req.BatchSize = most
	req.ShareAcquireMode = recordLimitMode
	if !slices.Equal(partitions, s.partitions) {
		req.Topics, req.ForgottenTopicsData = sessionChanges(s.partitions, partitions)
	}
	s.partitions = partitions
	resp, err := req.RequestWith(ctx, s.broker)
	if err == nil {
		err = withMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	s.advanceEpoch(err)
	if err != nil {
		return nil, err
	}
	s.canRenew = resp.Version >= 2
	s.lockDuration = time.Duration(resp.AcquisitionLockTimeoutMillis) * time.Millisecond
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if failure := withMessage(p.ErrorCode, p.ErrorMessage); failure != nil {
				if err == nil {
					err = &shareFetchError{sharePartition{t.TopicID, p.Partition}, failure}
				}
			} else if len(p.AcquiredRecords) > 0 {
				slices.SortFunc(p.AcquiredRecords, func(a, b kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) int {
					return cmp.Compare(a.FirstOffset, b.FirstOffset)
				})
				got = append(got, &acquiredRecords{
					sharePartition: sharePartition{t.TopicID, p.Partition},
					recordBatches:  p.Records,
					ranges:         p.AcquiredRecords,
				})
			}
		}
	}
	return got, err
}

// sessionChanges returns the two lists with which a request replaces the session's partitions (before) by new ones (after). The
// list added has all new partitions, including those that the session has already.
func sessionChanges(
	before, after []sharePartition,
) (added []kmsg.ShareFetchRequestTopic, removed []kmsg.ShareFetchRequestForgottenTopicsData) {
	stays := map[sharePartition]bool{}
	for _, p := range after {
		if n := len(added); n == 0 || added[n-1].TopicID != p.topicID {
			added = append(added, kmsg.ShareFetchRequestTopic{TopicID: p.topicID})
		}
		t := &added[len(added)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.partition})
		stays[p] = true
	}
	for _, p := range before {
		if stays[p] {
			continue
		}
		if n := len(removed); n == 0 || removed[n-1].TopicID != p.topicID {
			removed = append(removed, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: p.topicID})
		}
		t := &removed[len(removed)-1]
		t.Partitions = append(t.Partitions, p.partition)
	}
	return added, removed
}

// acknowledge sends an acknowledgement. lost is the number of processed records whose acceptance the broker has not confirmed.
// They may be delivered again.
func (s *shareSession) acknowledge(ctx context.Context, a acknowledgement) (lost int, err error) {
	if len(a.accepted) == 0 {
		return 0, nil
	}
	a.req.GroupID = &s.group
	a.req.MemberID = &s.member
	a.req.ShareSessionEpoch = s.epoch
	resp, err := a.req.RequestWith(ctx, s.broker)
	if err == nil {
		err = withMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	s.advanceEpoch(err)
	if err != nil {
		for _, n := range a.accepted {
			lost += n
		}
		return lost, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if failure := withMessage(p.ErrorCode, p.ErrorMessage); failure != nil {
				lost += a.accepted[sharePartition{t.TopicID, p.Partition}]
				err = failure
			}
		}
	}
	return lost, err
}

// close ends the session, so that the broker releases the records that the worker still holds. It ignores an error, because the
// session also ends when its connection closes.
func (s *shareSession) close(ctx context.Context) {
	if s.epoch == 0 { // no session is open
		return
	}
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID = &s.group
	req.MemberID = &s.member
	req.ShareSessionEpoch = -1 // asks the broker to close the session
	_, _ = req.RequestWith(ctx, s.broker)
	s.epoch = 0
	s.partitions = nil
}
