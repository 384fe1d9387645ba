package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
)

// Quiet is how long a member of a group waits for further records before --exit ends it. The wait is needed because the group may
// assign more partitions to the member. Tests shorten the wait.
var Quiet = QuietForUsers

// QuietForUsers is the value of [Quiet] outside of tests.
const QuietForUsers = 5 * time.Second

// hasFinished reports whether the member is idle and expects no more partitions.
func (m *member) hasFinished(ctx context.Context, readBeganAt time.Time) bool {
	if !m.isQuiet(readBeganAt) || !m.hasTarget(ctx) {
		return false
	}
	return m.isQuiet(readBeganAt) // the assignment may have changed while hasTarget waited for the broker
}

// isQuiet reports whether the member had been idle for [Quiet] when the last read began. It does not measure up to the
// present, because that read did not cover partitions that were assigned later.
func (m *member) isQuiet(readBeganAt time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	awaitsOffsets := slices.Contains(slices.Collect(maps.Values(m.next)), awaitingCommittedOffset)
	return m.joined && readBeganAt.Sub(m.lastActivityAt) > Quiet && !awaitsOffsets
}

// hasTarget reports whether the member has all partitions that the broker intends for it, its target assignment. With the consumer
// protocol the partitions arrive with a later heartbeat, which can take longer than [Quiet]. So hasTarget asks the broker for the
// target. It gives up and returns true if the member has been idle for [Quiet] plus --timeout.
func (m *member) hasTarget(ctx context.Context) bool {
	if !m.flags.brokerAssigns() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	id, _ := m.reader.Client.GroupMetadata()
	g := admin.DescribeGroups(ctx, m.reader.Client, m.flags.group)[m.flags.group]
	i := slices.IndexFunc(g.Members, func(other admin.GroupMember) bool { return other.ID == id })
	m.mu.Lock()
	defer m.mu.Unlock()
	hasAll := i >= 0 && g.Epoch == g.AssignmentEpoch // with different epochs, the target is outdated
	if hasAll {
		g.Members[i].Target.Each(func(topic string, partition int32) {
			_, assigned := m.next[topicPartition{topic, partition}]
			hasAll = hasAll && assigned
		})
	}
	return hasAll || time.Since(m.lastActivityAt) > Quiet+m.timeout
}
