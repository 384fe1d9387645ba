package moves

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file keeps the internal topics writable while they get replicas.
//
// A partition with fewer replicas than min.insync.replicas takes writes if all of them are in sync. But a new replica counts from
// the start of its move, so the partition would refuse writes until that replica has caught up. That would stop groups and
// transactions. So the topic gets its present number of replicas as min.insync.replicas for the time of the move, which is what the
// brokers require anyway.

const minISRName = internaltopic.MinInSyncSetting

// minISRNote saves the min.insync.replicas that a topic had before a move. It is stored like a note of a throttle:
//
//	gracchus.moves.min.insync.replicas/TOPIC/LOWERED/BEFORE
type minISRNote struct {
	topic   string
	lowered string // the value during the move
	before  string // "" if the topic inherited the setting
}

const minISRNotePrefix = "gracchus.moves." + minISRName

func (n minISRNote) name() string {
	return strings.Join([]string{minISRNotePrefix, n.topic, n.lowered, n.before}, "/")
}

// readMinISRNotes returns the notes. A user who may not read them gets none, and cannot have written one either.
func (c Cluster) readMinISRNotes(ctx context.Context) (all []minISRNote, err error) {
	found, err := c.describe(ctx, c.Client, brokerConfig, []string{allBrokers})
	if admin.IsDenial(err) {
		return nil, nil
	}
	for name := range found[allBrokers] {
		if parts := strings.Split(name, "/"); len(parts) == 4 && parts[0] == minISRNotePrefix {
			all = append(all, minISRNote{topic: parts[1], lowered: parts[2], before: parts[3]})
		}
	}
	return all, err
}

// HasLoweredMinISR reports whether an earlier command has lowered min.insync.replicas of a topic, and has not restored it.
func (c Cluster) HasLoweredMinISR(ctx context.Context, topic string) (bool, error) {
	saved, err := c.readMinISRNotes(ctx)
	return slices.ContainsFunc(saved, func(n minISRNote) bool { return n.topic == topic }), err
}

// MinISR is the min.insync.replicas of a topic.
type MinISR struct {
	Value  int
	Source kmsg.ConfigSource
}

// own returns the value if it is set for the topic itself, and "" otherwise.
func (m MinISR) own() string {
	if m.Source != kmsg.ConfigSourceDynamicTopicConfig {
		return ""
	}
	return strconv.Itoa(m.Value)
}

// MinISRs returns min.insync.replicas by topic. It omits topics that do not exist.
func (c Cluster) MinISRs(ctx context.Context, topics []string) (map[string]MinISR, error) {
	found, err := c.describe(ctx, c.Client, topicConfig, topics, minISRName)
	all := map[string]MinISR{}
	for topic, values := range found {
		value, _ := strconv.Atoi(text.OrEmpty(values[minISRName].Value))
		all[topic] = MinISR{Value: value, Source: values[minISRName].Source}
	}
	return all, err
}

// ReadMinISR reads min.insync.replicas of the topics, and sets the field MinISR of their partitions in s. The partitions of other
// topics get 0. After an error, all partitions get 0.
func (c Cluster) ReadMinISR(ctx context.Context, s *State, topics []string) error {
	found, err := c.MinISRs(ctx, topics)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		p.MinISR = found[p.Topic].Value
	}
	return err
}

// lowerMinISR lowers min.insync.replicas of the internal topics that would refuse writes during these moves, which must be sorted
// and add replicas. For a user without the rights, the moves begin all the same.
func (c Cluster) lowerMinISR(ctx context.Context, copies []plan.Move) error {
	internal := lists.Filter(copies, func(m plan.Move) bool { return protocol.IsOwnTopic(m.Topic) })
	for _, topic := range topicsOf(internal) {
		replicas := slices.Min(lists.Map(movesOf(internal, topic), func(m plan.Move) int { return len(m.From) }))
		err := c.retry(ctx, func() error { return c.lowerMinISROf(ctx, topic, replicas) })
		if err != nil && !admin.IsDenial(err) {
			return err
		}
	}
	return nil
}

func movesOf(all []plan.Move, topic string) []plan.Move {
	return lists.Filter(all, func(m plan.Move) bool { return m.Topic == topic })
}

func (c Cluster) lowerMinISROf(ctx context.Context, topic string, replicas int) error {
	current, err := c.MinISRs(ctx, []string{topic})
	if err != nil {
		return err
	}
	if current[topic].Value <= replicas {
		return nil
	}
	n := minISRNote{topic: topic, lowered: strconv.Itoa(replicas), before: current[topic].own()}
	if err := c.setSharedProperties(ctx, []string{n.name()}, "true"); err != nil {
		return err
	}
	return c.setMinISR(ctx, topic, n.lowered)
}

// setMinISR sets min.insync.replicas of a topic. With the value "", the topic inherits it.
func (c Cluster) setMinISR(ctx context.Context, topic, value string) error {
	return c.alter(ctx, topicConfig, map[string]edits{topic: {minISRName: value}})
}

// RestoreMinISR gives topics the min.insync.replicas back that they had before their moves. It skips topics that are still moving.
// A value that somebody has set meanwhile stays.
func (c Cluster) RestoreMinISR(ctx context.Context) error {
	var saved []minISRNote
	err := c.retry(ctx, func() (err error) {
		saved, err = c.readMinISRNotes(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if len(saved) == 0 {
		return nil // the lock is not needed
	}
	return c.WithLock(ctx, func() error { return c.restoreMinISR(ctx) })
}

// restoreMinISR is RestoreMinISR for a caller that has the lock.
func (c Cluster) restoreMinISR(ctx context.Context) error {
	return c.retry(ctx, func() error {
		saved, err := c.readMinISRNotes(ctx)
		if err != nil {
			return err
		}
		for _, n := range saved {
			if err := c.restoreMinISROf(ctx, n); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c Cluster) restoreMinISROf(ctx context.Context, n minISRNote) error {
	running, err := c.RunningMoves(ctx)
	if err != nil {
		return err
	}
	if len(movesOf(running, n.topic)) > 0 {
		return nil
	}
	current, err := c.MinISRs(ctx, []string{n.topic})
	if err != nil {
		return err
	}
	if current[n.topic].own() == n.lowered {
		if err := c.setMinISR(ctx, n.topic, n.before); err != nil {
			return err
		}
	}
	return c.setSharedProperties(ctx, []string{n.name()}, "")
}

// RaiseMinISR carries out a change of a plan, after its moves. It waits until each partition of the topic has as many replicas in
// sync as the new value requires, and fails otherwise. It never lowers the setting.
func (c Cluster) RaiseMinISR(ctx context.Context, change plan.MinISRChange) error {
	err := c.retry(ctx, func() error {
		current, err := c.MinISRs(ctx, []string{change.Topic})
		if err != nil {
			return err
		}
		if current[change.Topic].Value >= change.To {
			return nil
		}
		s, err := c.metadata(ctx, controller{c}, change.Topic)
		if err != nil {
			return err
		}
		if s.Incomplete != nil {
			return s.Incomplete
		}
		for _, p := range s.Partitions {
			if len(p.ISR) < change.To {
				return fmt.Errorf("partition %s has only %s in sync, and would refuse writes", p.ID, text.Count(len(p.ISR), "replica"))
			}
		}
		return c.setMinISR(ctx, change.Topic, strconv.Itoa(change.To))
	})
	if err != nil {
		return fmt.Errorf("cannot raise %s of topic %s to %d: %w", minISRName, change.Topic, change.To, err)
	}
	return nil
}
