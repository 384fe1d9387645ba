package mirror

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// While a partition copies a lost tail again, the topic's setting mirrorconfig.TopicLost has an item for it. This file adds and removes
// the items, and replica/mirror_lost.go has their effects.

// StoreLostTails adds an item for each loss. A loss names the offsets that a partition may have lost in an election.
func StoreLostTails(ctx context.Context, configs *zkmeta.Configs, losses []replicastatus.Loss) error {
	byTopic := map[string]map[int32]mirrorconfig.LostTail{}
	for _, l := range losses {
		if byTopic[l.Topic] == nil {
			byTopic[l.Topic] = map[int32]mirrorconfig.LostTail{}
		}
		byTopic[l.Topic][l.Partition] = mirrorconfig.LostTail{
			Limit:       l.To,
			Committed:   l.Committed,
			LeaderEpoch: l.LeaderEpoch,
			Cause:       string(l.Cause),
		}
	}
	var writes errgroup.Group
	writes.SetLimit(parallelWrites)
	for topic, tails := range byTopic {
		writes.Go(func() error {
			// This must work in any state of the topic, because the leader may have missed a change.
			err := configs.Update(ctx, zkmeta.TopicConfig(topic), func(values map[string]string) error {
				if t := mirrorconfig.TopicOf(values); t.Mirror != "" {
					t.WithLost(tails).WriteTo(values)
				}
				return nil
			})
			if err != nil {
				return fmt.Errorf("topic %s: %w", topic, err)
			}
			return configs.Notify(ctx, zkmeta.TopicConfig(topic))
		})
	}
	return writes.Wait()
}

// removeLostTails takes the partitions off the list that have all their records again, or have skipped them for good. It reports
// whether any that this broker leads was still listed.
func (m *Manager) removeLostTails(ctx context.Context, mirror string) (anyListed bool, _ error) {
	complete, anyListed := m.completeTails(mirror)
	for topic, tails := range complete {
		// An item that has changed meanwhile stays, because it has a newer loss.
		isComplete := func(partition int32, tail mirrorconfig.LostTail) bool { return tails[partition] == tail }
		err := m.cfg.Topics.ConfigureMirrored(ctx, topic.name, topic.state, func(values map[string]string) error {
			mirrorconfig.TopicOf(values).WithoutLost(isComplete).WriteTo(values)
			return nil
		})
		if err != nil {
			return anyListed, fmt.Errorf("topic %s: %w", topic.name, err)
		}
	}
	return anyListed, nil
}

// topicInState is a topic, and the state in which a leader has seen it.
type topicInState struct {
	name  string
	state mirrorconfig.State
}

// completeTails returns the items that can be removed, by topic and partition.
func (m *Manager) completeTails(mirror string) (complete map[topicInState]map[int32]mirrorconfig.LostTail, anyListed bool) {
	complete = map[topicInState]map[int32]mirrorconfig.LostTail{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, leaders := range m.leaders {
		for partition, l := range leaders {
			log, err := l.leadership.Log()
			if err != nil || log.Config().Mirror != mirror {
				continue
			}
			topic := topicInState{name: name, state: log.MirrorState()}
			if topic.state != mirrorconfig.Following && !topic.state.IsSwitched() { // keep the item: a drill skips the lost offsets, but its end undoes that
				continue
			}
			tail, isListed := log.Config().MirrorLost[partition]
			if !isListed {
				continue
			}
			anyListed = true
			_, epoch := l.leadership.Partition().Leader()
			isOfLaterLeader := tail.LeaderEpoch > epoch // this broker has been replaced, and does not know it yet
			if isOfLaterLeader || log.HighWatermark() < l.endOfTail(tail) {
				continue
			}
			if complete[topic] == nil {
				complete[topic] = map[int32]mirrorconfig.LostTail{}
			}
			complete[topic][partition] = tail
		}
	}
	return complete, anyListed
}

// endOfTail returns an offset above all that the log has lost. The source has had all the lost records, so its end is such an offset
// too, and may be lower than tail.Limit. The caller holds Manager.mu.
func (l *leader) endOfTail(tail mirrorconfig.LostTail) int64 {
	if l.partitionCopy == nil {
		return tail.Limit
	}
	if sourceEnd, isKnown := l.partitionCopy.FirstSourceEnd(); isKnown {
		return min(tail.Limit, max(sourceEnd, tail.Committed))
	}
	return tail.Limit
}
