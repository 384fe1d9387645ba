package share

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file does the work that a queue needs even while no worker fetches: records expire, and back-offs end. Both happen only
// in a share-partition that its leader has loaded, so this file also keeps those loaded.

const unattendedInterval = 5 * time.Second

// sweeper decides when to search a share-partition for records that have expired, or that compaction has removed.
type sweeper struct {
	*source
	ctx     context.Context // ends with the share-partition
	manager *Manager
	finder  *finder

	isExpiring       atomic.Bool  // a goroutine runs expireAll
	checksCompaction atomic.Bool  // a goroutine of followCompaction runs
	checkedUpTo      atomic.Int64 // the offset up to which the log was compacted when its last complete search began
}

// dependsOnTime reports whether the records of a queue change their states without a worker.
func dependsOnTime(rules *queue.Rules) bool { return rules.MessageTTL > 0 || len(rules.Backoff) > 0 }

// checkUnattended looks for unfinished records that compaction has removed, and lets old records expire. It also keeps the
// queues with a TTL or a back-off loaded. After an error, the next call tries again.
func (m *Manager) checkUnattended() {
	for _, p := range m.all() {
		p.sweeper.followCompaction()
		p.sweeper.startExpiry()
	}
	names := m.cfg.GroupsWith(dependsOnTime)
	if len(names) == 0 {
		return
	}
	groups, _ := m.cfg.DescribeGroups(m.ctx, names) // for the topics that each group reads
	for name, g := range groups {
		for _, topic := range g.Topics {
			err := m.keepLoaded(name, topic)
			if errors.Is(err, errNoSummary) { // the share coordinator does not respond; each further topic might wait just as long
				return
			}
		}
	}
}

// keepLoaded loads the share-partitions of a topic that this broker leads, or keeps them from being dropped. It loads a
// share-partition only while plenty of memory is free, and only if the group has a start offset in it.
func (m *Manager) keepLoaded(group string, topicID protocol.TopicID) error {
	topic, known := m.cfg.View.Snapshot().TopicByID(topicID)
	if !known {
		return nil
	}
	for i := range topic.Partitions {
		key := state.Key{Group: group, TopicID: topicID, Partition: topic.Partitions[i].ID}
		if p := m.loaded(key); p != nil {
			p.keepOpen()
		} else if topic.Partitions[i].Leader == m.cfg.BrokerID && m.memory.isPlentiful() {
			if _, err := m.loadIfStarted(m.ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}
