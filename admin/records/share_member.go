package records

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// sharePartition is a partition as the requests of share groups name it.
type sharePartition struct {
	topicID   [16]byte
	partition int32
}

// shareMember is a client's membership in a share group. Its method run sends the heartbeats. Other goroutines call the method
// assignment to get the member's partitions.
type shareMember struct {
	client    *kgo.Client
	group, id string
	topics    []string

	// Only the goroutine that sends the heartbeats uses these.
	epoch       int32       // the member epoch; 0 makes the next heartbeat a join
	coordinator *kgo.Broker // nil after an error

	mu         sync.Mutex
	assigned   []sharePartition
	reassigned time.Time // when the last assignment arrived
	failure    error     // the error of the latest heartbeat
	// complete means that the member no longer waits for its first partitions. Either it has got partitions of all its topics, or
	// it has some partitions and eagerTime has passed.
	complete bool
}

func newShareMember(client *kgo.Client, group string, topics []string) *shareMember {
	return &shareMember{client: client, group: group, id: rand.Text(), topics: topics}
}

// A member of a new group gets its partitions only with a later heartbeat. Until it has them, it sends a heartbeat every
// eagerInterval, for at most eagerTime.
const (
	eagerInterval = 100 * time.Millisecond
	eagerTime     = 10 * time.Second
)

// run sends heartbeats until ctx ends, or until a permanent error.
func (m *shareMember) run(ctx context.Context) error {
	begun := time.Now()
	for {
		interval, err := m.heartbeat(ctx)
		if isEager := m.noteHeartbeat(err, begun); isEager {
			interval = eagerInterval
		}
		groupWasDeleted := m.epoch > 0 && errors.Is(err, kerr.GroupIDNotFound)
		switch {
		case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch), groupWasDeleted:
			m.epoch = 0 // join again
			interval = retryAfter
		case err != nil && !isTemporary(err):
			return err
		case err != nil:
			interval = retryAfter
		}
		if err := async.Sleep(ctx, interval); err != nil {
			return err
		}
	}
}

// noteHeartbeat stores the result of a heartbeat. isEager is true while the member waits for its first partitions, within eagerTime.
func (m *shareMember) noteHeartbeat(err error, begun time.Time) (isEager bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failure = err
	if m.complete {
		return false
	}
	if time.Since(begun) < eagerTime {
		return true
	}
	// Stop waiting for the remaining topics, because other members may have all partitions of those.
	m.complete = len(m.assigned) > 0
	return false
}

func (m *shareMember) heartbeat(ctx context.Context) (interval time.Duration, err error) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID = m.group
	req.MemberID = m.id
	req.MemberEpoch = m.epoch
	m.mu.Lock()
	// A join must name the topics. They are also sent after a failure: a lost response may have had an assignment, and a request
	// with topics makes the coordinator send the assignment again.
	if m.epoch == 0 || m.failure != nil {
		req.SubscribedTopicNames = m.topics
	}
	m.mu.Unlock()
	if err := m.findCoordinator(ctx); err != nil {
		return 0, err
	}
	resp, err := req.RequestWith(ctx, m.coordinator)
	if err == nil {
		err = withMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		m.coordinator = nil
		return 0, err
	}
	m.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		m.assign(resp.Assignment.TopicPartitions)
	}
	return max(time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond, eagerInterval), nil
}

// findCoordinator asks for the group's coordinator unless it is known. This is not left to package kgo, which would keep sending
// heartbeats to a broker that responds NOT_COORDINATOR.
func (m *shareMember) findCoordinator(ctx context.Context) error {
	if m.coordinator != nil {
		return nil
	}
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = m.group
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err == nil {
		m.coordinator = m.client.Broker(int(resp.NodeID))
	}
	return err
}

func (m *shareMember) assign(topics []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.assigned = nil
	m.reassigned = time.Now()
	if len(topics) >= len(m.topics) { // the assignment has all subscribed topics
		m.complete = true
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			m.assigned = append(m.assigned, sharePartition{t.TopicID, p})
		}
	}
}

var errUnassigned = errors.New("the group has not assigned partitions yet")

// assignment returns the member's partitions, and the time when they were assigned. The error says why the list may be
// outdated or incomplete.
func (m *shareMember) assignment() ([]sharePartition, time.Time, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failure != nil {
		return m.assigned, m.reassigned, m.failure
	}
	if !m.complete {
		return m.assigned, m.reassigned, errUnassigned
	}
	return m.assigned, m.reassigned, nil
}

// leave ends the membership after run has returned. It ignores errors, because the coordinator removes the member anyway when its
// session expires.
func (m *shareMember) leave(ctx context.Context) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID = m.group
	req.MemberID = m.id
	req.MemberEpoch = -1 // means that the member leaves
	_, _ = req.RequestWith(ctx, m.client)
}

// withMessage returns the error of a code, with the text that the broker has added.
func withMessage(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%s (%w)", *message, err)
	}
	return err
}
