// Package classic has members of classic consumer groups. They join, send heartbeats and commit offsets, but read no records.
package classic

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// heartbeatInterval is the default of a Java consumer.
const heartbeatInterval = 3 * time.Second

// Member is a consumer group member with a connection of its own. It reads no records.
type Member struct {
	*wire.Conn
	Group, Topic string
	id           string
	Generation   int32
}

// Consumers are the members of several groups of equal size.
type Consumers struct {
	Members []*Member // members of the same group are neighbours
	each    int       // members in each group
}

// OpenConsumers opens the connections of members. The members are not in their groups until
// join. All subscribe to one topic.
func OpenConsumers(addr, topic string, groups []string, each int) (*Consumers, error) {
	c := &Consumers{each: each}
	for _, group := range groups {
		for range each {
			w, err := wire.Dial(addr)
			if err != nil {
				return nil, errors.Join(err, c.Close())
			}
			c.Members = append(c.Members, &Member{Conn: w, Group: group, Topic: topic})
		}
	}
	return c, nil
}

func (c *Consumers) Close() (err error) {
	for _, m := range c.Members {
		err = errors.Join(err, m.Close())
	}
	return err
}

// Join lets all members join at the same time. At the end, each one has an assignment, and the
// members of a group have the same generation.
func (c *Consumers) Join() error {
	if err := parallel.Run(len(c.Members), func(i int) error { return c.Members[i].join() }); err != nil {
		return err
	}
	for group := range slices.Chunk(c.Members, c.each) {
		for _, m := range group {
			if m.Generation != group[0].Generation {
				return fmt.Errorf("group %s has members of generations %d and %d", m.Group, group[0].Generation, m.Generation)
			}
		}
	}
	return nil
}

// Leave lets all members leave their groups, so the broker has no session timeouts left to
// handle.
func (c *Consumers) Leave() error {
	for group := range slices.Chunk(c.Members, c.each) {
		request := kmsg.NewPtrLeaveGroupRequest()
		request.Group = group[0].Group
		for _, m := range group {
			leaving := kmsg.NewLeaveGroupRequestMember()
			leaving.MemberID = m.id
			request.Members = append(request.Members, leaving)
		}
		answer, err := group[0].Ask(request)
		if err != nil {
			return err
		}
		left := answer.(*kmsg.LeaveGroupResponse)
		codes := []int16{left.ErrorCode}
		for _, m := range left.Members {
			codes = append(codes, m.ErrorCode)
		}
		for _, code := range codes {
			if err := kerr.ErrorForCode(code); err != nil {
				return fmt.Errorf("leave group %s: %w", request.Group, err)
			}
		}
	}
	return nil
}

func (m *Member) join() error {
	request := kmsg.NewPtrJoinGroupRequest()
	request.Group, request.ProtocolType = m.Group, "consumer"
	request.SessionTimeoutMillis, request.RebalanceTimeoutMillis = int32(timeout.Session.Milliseconds()), int32(timeout.Rebalance.Milliseconds())
	subscription := kmsg.NewConsumerMemberMetadata()
	subscription.Version, subscription.Topics = 1, []string{m.Topic}
	protocol := kmsg.NewJoinGroupRequestProtocol()
	protocol.Name, protocol.Metadata = "range", subscription.AppendTo(nil)
	request.Protocols = append(request.Protocols, protocol)
	for range 2 { // the first answer only gives the member its id (KIP-394)
		answer, err := m.Ask(request)
		if err != nil {
			return err
		}
		joined := answer.(*kmsg.JoinGroupResponse)
		m.id, m.Generation = joined.MemberID, joined.Generation
		switch err := kerr.ErrorForCode(joined.ErrorCode); {
		case errors.Is(err, kerr.MemberIDRequired):
			request.MemberID = m.id
		case err != nil:
			return fmt.Errorf("join group %s: %w", m.Group, err)
		default:
			return m.sync(joined)
		}
	}
	return fmt.Errorf("join group %s: the member has an id and is to get one again and again", m.Group)
}

// sync waits for the assignment. The leader assigns one partition to each member.
func (m *Member) sync(joined *kmsg.JoinGroupResponse) error {
	request := kmsg.NewPtrSyncGroupRequest()
	request.Group, request.MemberID, request.Generation = m.Group, m.id, m.Generation
	request.ProtocolType, request.Protocol = joined.ProtocolType, joined.Protocol
	for i, of := range joined.Members { // only the leader receives members
		assignment := kmsg.NewConsumerMemberAssignment()
		topic := kmsg.NewConsumerMemberAssignmentTopic()
		topic.Topic, topic.Partitions = m.Topic, []int32{int32(i)}
		assignment.Version, assignment.Topics = 1, append(assignment.Topics, topic)
		its := kmsg.NewSyncGroupRequestGroupAssignment()
		its.MemberID, its.MemberAssignment = of.MemberID, assignment.AppendTo(nil)
		request.GroupAssignment = append(request.GroupAssignment, its)
	}
	answer, err := m.Ask(request)
	if err != nil {
		return err
	}
	synced := answer.(*kmsg.SyncGroupResponse)
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return fmt.Errorf("sync in group %s: %w", m.Group, err)
	}
	if len(synced.MemberAssignment) == 0 {
		return fmt.Errorf("a member of group %s was assigned nothing", m.Group)
	}
	return nil
}

func (m *Member) Heartbeat() error {
	request := kmsg.NewPtrHeartbeatRequest()
	request.Group, request.MemberID, request.Generation = m.Group, m.id, m.Generation
	answer, err := m.Ask(request)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(answer.(*kmsg.HeartbeatResponse).ErrorCode); err != nil {
		return fmt.Errorf("heartbeat in group %s: %w", m.Group, err)
	}
	return nil
}

// Beat sends one heartbeat for each member in every heartbeatInterval, evenly spread, until
// stop.
func (c *Consumers) Beat() (stop func() error) {
	begin, end := time.Now(), make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		ended <- parallel.Run(len(c.Members), func(i int) error {
			due := begin.Add(heartbeatInterval * time.Duration(i) / time.Duration(len(c.Members)))
			for ; ; due = due.Add(heartbeatInterval) {
				select {
				case <-time.After(time.Until(due)):
				case <-end:
					return nil
				}
				if err := c.Members[i].Heartbeat(); err != nil {
					return err
				}
			}
		})
	}()
	return func() error {
		close(end)
		return <-ended
	}
}
