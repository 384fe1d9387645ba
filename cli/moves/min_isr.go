package moves

import (
	"context"
	"fmt"
	"maps"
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

// MinISRKeeper keeps the internal topics writable while they get replicas, and raises their min.insync.replicas afterwards.
//
// A partition with fewer replicas than min.insync.replicas takes writes if all of them are in sync. But a new replica counts from the
// start of its move, so the partition would refuse writes until that replica has caught up. That would stop groups and transactions. So
// the topic gets its present number of replicas as min.insync.replicas for the time of the move, which demands as many in-sync replicas
// as before.
type MinISRKeeper struct{ cluster Cluster }

const minISRName = internaltopic.MinInSyncSetting

// minISRNote saves the min.insync.replicas that a topic gets after its moves. It is stored like a note of a throttle:
//
//	KIND/TOPIC/DURING/AFTER
//
// A value is "" if the topic inherits the setting.
type minISRNote struct {
	kind   string
	topic  string
	during string // the value during the moves; if the topic has another one at their end, somebody has set it, and it stays
	after  string
}

// The kinds of a minISRNote.
const (
	loweredMinISR = "gracchus.moves." + minISRName // the old value returns, however the moves end
	plannedMinISR = loweredMinISR + ".planned"     // the value rises if the topic has got its replicas
)

func (n minISRNote) name() string {
	return strings.Join([]string{n.kind, n.topic, n.during, n.after}, "/")
}

// readNotes returns the notes of one kind, sorted. A user who may not read them gets none, and cannot have written one either.
func (k MinISRKeeper) readNotes(ctx context.Context, kind string) (all []minISRNote, err error) {
	found, err := k.cluster.describe(ctx, k.cluster.Client, brokerConfig, []string{allBrokers})
	if admin.IsDenial(err) {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(found[allBrokers])) {
		if parts := strings.Split(name, "/"); len(parts) == 4 && parts[0] == kind {
			all = append(all, minISRNote{kind: kind, topic: parts[1], during: parts[2], after: parts[3]})
		}
	}
	return all, err
}

// settleNotes calls settle for each note of one kind whose topic is not moving, and then deletes the note. It repeats that
// after an error. The caller must have the lock.
func (k MinISRKeeper) settleNotes(ctx context.Context, kind string, settle func(minISRNote) error) error {
	return k.cluster.retry(ctx, func() error {
		saved, err := k.readNotes(ctx, kind)
		if err != nil {
			return err
		}
		for _, n := range saved {
			running, err := k.cluster.RunningMoves(ctx)
			if err != nil {
				return err
			}
			if len(movesOf(running, n.topic)) > 0 {
				continue
			}
			if err := settle(n); err != nil {
				return err
			}
			if err := k.cluster.setSharedProperties(ctx, []string{n.name()}, ""); err != nil {
				return err
			}
		}
		return nil
	})
}

// lockAndSettleNotes is settleNotes for a caller without the lock. It takes the lock only if there are such notes.
func (k MinISRKeeper) lockAndSettleNotes(ctx context.Context, kind string, settle func(minISRNote) error) error {
	var saved []minISRNote
	err := k.cluster.retry(ctx, func() (err error) {
		saved, err = k.readNotes(ctx, kind)
		return err
	})
	if err != nil || len(saved) == 0 {
		return err
	}
	return k.cluster.WithLock(ctx, func() error { return k.settleNotes(ctx, kind, settle) })
}

// HasLowered reports whether an earlier command has lowered min.insync.replicas of a topic, and has not restored it.
func (k MinISRKeeper) HasLowered(ctx context.Context, topic string) (bool, error) {
	saved, err := k.readNotes(ctx, loweredMinISR)
	return slices.ContainsFunc(saved, func(n minISRNote) bool { return n.topic == topic }), err
}

// MinISR is the min.insync.replicas of a topic.
type MinISR struct {
	Value  int
	Source kmsg.ConfigSource
}

// exists reports whether the topic exists. If not, m is the zero value.
func (m MinISR) exists() bool { return m != MinISR{} }

// own returns the value if it is set for the topic itself, and "" otherwise.
func (m MinISR) own() string {
	if m.Source != kmsg.ConfigSourceDynamicTopicConfig {
		return ""
	}
	return strconv.Itoa(m.Value)
}

// MinISRs returns min.insync.replicas by topic. It omits topics that do not exist.
func (c Cluster) MinISRs(ctx context.Context, topics []string) (map[string]MinISR, error) {
	return c.minISRsAt(ctx, c.Client, topics)
}

func (c Cluster) minISRsAt(ctx context.Context, from kmsg.Requestor, topics []string) (map[string]MinISR, error) {
	found, err := c.describe(ctx, from, topicConfig, topics, minISRName)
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

// lower lowers min.insync.replicas of the internal topics that would refuse writes during these moves. The moves must be sorted, and
// each must add a replica. For a user without the rights, the moves begin all the same.
func (k MinISRKeeper) lower(ctx context.Context, transfers []plan.Move) error {
	internal := lists.Filter(transfers, func(m plan.Move) bool { return protocol.IsOwnTopic(m.Topic) })
	for _, topic := range topicsOf(internal) {
		replicas := slices.Min(lists.Map(movesOf(internal, topic), func(m plan.Move) int { return len(m.From) }))
		err := k.cluster.retry(ctx, func() error { return k.lowerTopic(ctx, topic, replicas) })
		if err != nil && !admin.IsDenial(err) {
			return err
		}
	}
	return nil
}

func movesOf(all []plan.Move, topic string) []plan.Move {
	return lists.Filter(all, func(m plan.Move) bool { return m.Topic == topic })
}

func (k MinISRKeeper) lowerTopic(ctx context.Context, topic string, replicas int) error {
	found, err := k.cluster.MinISRs(ctx, []string{topic})
	if err != nil {
		return err
	}
	current := found[topic]
	if !current.exists() { // that broker may not know the topic yet
		current, err = k.readAgreed(ctx, topic)
		if err != nil {
			return err
		}
	}
	if current.Value <= replicas {
		return nil
	}
	n := minISRNote{kind: loweredMinISR, topic: topic, during: strconv.Itoa(replicas), after: current.own()}
	if err := k.cluster.setSharedProperties(ctx, []string{n.name()}, "true"); err != nil {
		return err
	}
	return k.set(ctx, topic, n.during)
}

// set sets min.insync.replicas of a topic, and waits until all brokers show it. With the value "", the topic inherits it.
func (k MinISRKeeper) set(ctx context.Context, topic, value string) error {
	if err := k.cluster.alter(ctx, topicConfig, map[string]edits{topic: {minISRName: value}}); err != nil {
		return err
	}
	return k.cluster.retry(ctx, func() error {
		current, err := k.readAgreed(ctx, topic)
		if err == nil && current.exists() && current.own() != value {
			return errNotApplied
		}
		return err
	})
}

// readAgreed returns min.insync.replicas of a topic, or an error if the running brokers differ about it. The word of one broker
// is not enough to delete a note: a broker may show an old value, or may not know the topic just after its start.
// If the topic inherits the setting, the result is the lowest value.
func (k MinISRKeeper) readAgreed(ctx context.Context, topic string) (MinISR, error) {
	ids, err := k.cluster.runningBrokers(ctx)
	if err != nil {
		return MinISR{}, err
	}
	var agreed MinISR
	for i, id := range ids {
		found, err := k.cluster.minISRsAt(ctx, k.cluster.broker(id), []string{topic})
		if err != nil {
			return MinISR{}, err
		}
		shown := found[topic]
		if i > 0 && (shown.exists() != agreed.exists() || shown.own() != agreed.own()) {
			return MinISR{}, fmt.Errorf("the brokers %d and %d differ about %s of topic %s", ids[0], id, minISRName, topic)
		}
		if i == 0 || shown.Value < agreed.Value {
			agreed = shown
		}
	}
	return agreed, nil
}

// Restore gives topics the min.insync.replicas back that they had before their moves. It skips topics that are still moving.
// A value that somebody has set meanwhile stays.
func (k MinISRKeeper) Restore(ctx context.Context) error {
	return k.lockAndSettleNotes(ctx, loweredMinISR, func(n minISRNote) error { return k.restoreTopic(ctx, n) })
}

// restore is Restore for a caller that has the lock.
func (k MinISRKeeper) restore(ctx context.Context) error {
	return k.settleNotes(ctx, loweredMinISR, func(n minISRNote) error { return k.restoreTopic(ctx, n) })
}

func (k MinISRKeeper) restoreTopic(ctx context.Context, n minISRNote) error {
	current, err := k.readAgreed(ctx, n.topic)
	if err != nil || current.own() != n.during {
		return err
	}
	return k.set(ctx, n.topic, n.after)
}
