package mirror

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file reads what this cluster knows about its mirrors: the settings in ZooKeeper, and the reports of the partitions' leaders
// on their progress. Package cluster defines the view.

// leaderTimeout limits the wait for other brokers' reports, so that a broker that hangs does not block the work on other
// partitions.
const leaderTimeout = 3 * time.Second

// leaderReports has the reports of the leaders that have responded.
type leaderReports map[protocol.TopicPartition]mirrorstatus.Partition

// askLeaders asks the leaders of all partitions of these topics for their mirror status. It leaves out reports whose leader
// epoch is not the current one.
func (c *Config) askLeaders(ctx context.Context, names []string) leaderReports {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	view := c.View.Snapshot()
	led := map[int32][]string{} // for each broker, the topics of which it leads a partition
	for _, name := range names {
		t, exists := view.Topic(name)
		if !exists {
			continue
		}
		for _, p := range t.Partitions {
			known := led[p.Leader]
			alreadyAdded := len(known) > 0 && known[len(known)-1] == name // for an earlier partition of this topic
			if p.Leader >= 0 && !alreadyAdded {
				led[p.Leader] = append(known, name)
			}
		}
	}
	results := report.AskBrokers[[]mirrorstatus.Partition](ctx, c.sendTo, kmsg.ConfigResourceTypeTopic, mirrorstatus.ConfigName, led)
	view = c.View.Snapshot() // leaders may have changed during the requests
	reports := leaderReports{}
	for _, byTopic := range results {
		for name, result := range byTopic {
			for _, report := range result.Report {
				tp := protocol.TopicPartition{Topic: name, Partition: report.Partition}
				if p, exists := view.Partition(tp); exists && p.LeaderEpoch == report.LeaderEpoch {
					reports[tp] = report
				}
			}
		}
	}
	return reports
}

func (c *Config) sendTo(broker int32) report.Send {
	return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return c.Peers.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForReports}, req)
	}
}

// existing removes the topics that do not exist in this cluster from names. It reuses the slice.
func (c *Config) existing(names []string) []string {
	view := c.View.Snapshot()
	return slices.DeleteFunc(names, func(name string) bool {
		_, exists := view.Topic(name)
		return !exists
	})
}

// byState reads the settings of the named topics from ZooKeeper, and returns the set of topic names for each state. It leaves
// out topics that do not belong to the given mirror.
func (c *Config) byState(ctx context.Context, names []string, mirror string) (map[mirrorconfig.State]map[string]bool, error) {
	configs, err := c.Topics.Configs(ctx, names)
	found := map[mirrorconfig.State]map[string]bool{}
	for i, entry := range configs {
		if entry.Values[mirrorconfig.TopicMirror] == mirror {
			state := mirrorconfig.StateOf(entry.Values)
			if found[state] == nil {
				found[state] = map[string]bool{}
			}
			found[state][names[i]] = true
		}
	}
	return found, err
}

// storedSettings returns the settings of all mirrors, or nil if there is no mirror. They are part of the configuration that
// all brokers share. It reads ZooKeeper, because the broker's cached settings can be a moment older.
func (c *Config) storedSettings(ctx context.Context) (map[string]string, error) {
	values, err := c.ZooKeeper.Configs.Get(ctx, zkmeta.DefaultConfig(zkmeta.BrokerEntities))
	return mirrorconfig.ClusterSettings(values), err
}

// stored returns the mirrors and their topics, from ZooKeeper. If the settings of a topic cannot be read, it goes on with the other
// topics, and returns the first error together with the result.
func (c *Config) stored(ctx context.Context) (s mirrorstatus.Stored, err error) {
	s.Settings, err = c.storedSettings(ctx)
	if err != nil {
		return s, err
	}
	if s.Settings == nil { // there is no mirror
		return s, nil
	}
	all, err := topics.Stored(ctx, c.ZooKeeper, nil) // nil: skip no topic
	view := c.View.Snapshot()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err == nil {
			err = all[name].Err
		}
		t := mirrorstatus.Topic{
			Name:   name,
			Mirror: all[name].Configs[mirrorconfig.TopicMirror],
			State:  all[name].Configs[mirrorconfig.TopicState],
		}
		if t.Mirror != "" {
			_, t.LeaderEpochs = idAndEpochs(view, name)
			t.Stopped = mirrorconfig.Stopped(all[name].Configs)
			t.Ends = mirrorconfig.Ends(all[name].Configs)
			s.Topics = append(s.Topics, t)
		}
	}
	return s, err
}

// idAndEpochs returns the id of a topic, and its leader epochs. epochs[n] belongs to partition n, so the list ends at the first
// gap: if the view has only the partitions 0, 1 and 3, it has two epochs.
func idAndEpochs(view *cluster.Snapshot, topic string) (id protocol.TopicID, epochs []int32) {
	t, known := view.Topic(topic)
	if !known {
		return id, nil
	}
	for i := 0; i < len(t.Partitions) && t.Partitions[i].ID == int32(i); i++ {
		epochs = append(epochs, t.Partitions[i].LeaderEpoch)
	}
	return t.ID, epochs
}

// describeTopics returns this cluster's topics, except the skipped ones, for the comparison with those of the other cluster.
func (c *Config) describeTopics(ctx context.Context, skipped map[string]bool) (map[string]compare.LocalTopic, error) {
	stored, err := topics.Stored(ctx, c.ZooKeeper, skipped)
	all := make(map[string]compare.LocalTopic, len(stored))
	view := c.View.Snapshot()
	for name, s := range stored {
		own := compare.LocalTopic{Settings: s.Configs, Deleting: s.Deleting}
		own.ID, own.Epochs = idAndEpochs(view, name)
		all[name] = own
	}
	return all, err
}
