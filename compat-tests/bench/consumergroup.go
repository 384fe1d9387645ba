package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// partitionID names a partition by the id of its topic.
type partitionID struct {
	topic     [16]byte
	partition int32
}

// consumerGroup is a group with the protocol of Kafka 4. It fails if a partition ever has two owners.
type consumerGroup struct {
	addr, name string
	topics     manyPartitions
	members    []*groupConsumer

	mu     sync.Mutex // also guards epoch and owns of the members
	owners map[partitionID]*groupConsumer
}

// groupConsumer is a member with a connection of its own. It sends the heartbeats of Java's consumer, and reads no records.
type groupConsumer struct {
	*wire
	group *consumerGroup
	id    string
	epoch int32
	owns  map[partitionID]bool
}

func newConsumerGroup(addr, name string, topics manyPartitions) *consumerGroup {
	return &consumerGroup{addr: addr, name: name, topics: topics, owners: map[partitionID]*groupConsumer{}}
}

// connect adds members. Each one joins with its first heartbeat.
func (g *consumerGroup) connect(members int) error {
	for range members {
		w, err := dial(g.addr)
		if err != nil {
			return err
		}
		g.members = append(g.members, &groupConsumer{wire: w, group: g, id: newMemberID()})
	}
	return nil
}

func (g *consumerGroup) disconnect() {
	for _, m := range g.members {
		m.close()
	}
}

// shrinkTo lets the last members leave.
func (g *consumerGroup) shrinkTo(members int) (err error) {
	for _, m := range g.members[members:] {
		_, left := m.send(m.request(-1))
		err = errors.Join(err, left, m.close())
		for p := range m.owns {
			delete(g.owners, p)
		}
	}
	g.members = g.members[:members]
	return err
}

// stable reports whether all members have one epoch, and share all partitions evenly.
func (g *consumerGroup) stable() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := len(g.topics.topics) * g.topics.each
	least := all / len(g.members)
	return len(g.owners) == all && !slices.ContainsFunc(g.members, func(m *groupConsumer) bool {
		return m.epoch != g.members[0].epoch || len(m.owns) < least || len(m.owns) > least+1
	})
}

// form starts the members one after the other within one interval. Each then sends a heartbeat an interval after
// the last response. form returns the time until the group is stable.
func (g *consumerGroup) form(interval time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	begin, took := time.Now(), make([]time.Duration, len(g.members))
	err := together(len(g.members), func(i int) error {
		defer cancel()
		for wait := interval * time.Duration(i) / time.Duration(len(g.members)); ; wait = interval {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(wait):
			}
			if err := g.members[i].heartbeat(); err != nil {
				return err
			}
			if g.stable() {
				took[i] = time.Since(begin)
				return nil
			}
		}
	})
	if took = slices.DeleteFunc(took, func(d time.Duration) bool { return d == 0 }); err == nil && len(took) > 0 {
		return slices.Min(took), nil
	}
	return 0, errors.Join(fmt.Errorf("group %s did not become stable", g.name), err)
}

// sweep sends one heartbeat for each member, one after the other.
func (g *consumerGroup) sweep() error {
	for _, m := range g.members {
		if err := m.heartbeat(); err != nil {
			return err
		}
	}
	return nil
}

// settle sweeps until the group is stable, and returns the number of sweeps.
func (g *consumerGroup) settle() (sweeps int, err error) {
	for deadline := time.Now().Add(loadLimit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		sweeps++
		if err := g.sweep(); err != nil || g.stable() {
			return sweeps, err
		}
	}
	return 0, fmt.Errorf("group %s did not become stable within %v", g.name, loadLimit)
}

func (m *groupConsumer) request(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = m.group.name, m.id, epoch
	if epoch == 0 {
		request.RebalanceTimeoutMillis, request.SubscribedTopicNames = int32(rebalanceTimeout.Milliseconds()), m.group.topics.topics
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return request
}

func (m *groupConsumer) send(request *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	response, err := m.ask(request)
	if err != nil {
		return nil, err
	}
	r := response.(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return nil, fmt.Errorf("heartbeat in group %s: %w", m.group.name, err)
	}
	return r, nil
}

// heartbeat sends a heartbeat. If the member's partitions change, it reports them at once in another one.
func (m *groupConsumer) heartbeat() error {
	for request := m.request(m.epoch); ; {
		r, err := m.send(request)
		if err != nil {
			return err
		}
		if changed, err := m.take(r); err != nil || !changed {
			return err
		}
		request = m.request(m.epoch)
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range r.Assignment.Topics {
			request.Topics = append(request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
}

// take applies a response, and reports whether the member's partitions have changed.
func (m *groupConsumer) take(r *kmsg.ConsumerGroupHeartbeatResponse) (changed bool, err error) {
	g := m.group
	g.mu.Lock()
	defer g.mu.Unlock()
	m.epoch = r.MemberEpoch
	if r.Assignment == nil {
		return false, nil
	}
	for p := range m.owns {
		delete(g.owners, p)
	}
	owns := map[partitionID]bool{}
	for _, t := range r.Assignment.Topics {
		for _, partition := range t.Partitions {
			p := partitionID{t.TopicID, partition}
			if g.owners[p] != nil {
				return false, fmt.Errorf("group %s: partition %d of topic %x has two owners", g.name, partition, t.TopicID)
			}
			g.owners[p], owns[p] = m, true
		}
	}
	changed, m.owns = !maps.Equal(owns, m.owns), owns
	return changed, nil
}
