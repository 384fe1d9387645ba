package configs

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/broker/internal/fanout"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The older records of a tiered topic are in remote storage, which Gracchus cannot read. Serving such a topic
// would hide them. Opening its log would also drop the leader epochs below the local segments, and without these
// Kafka cannot find the remote records either.

// tieredTopics are the topics with remote.storage.enable=true, as of the last reading of each one's configuration.
type tieredTopics struct {
	names   sync.Map                   // a set of topics
	changed fanout.Subscribers[string] // gets the topic
}

// note stores whether a topic is tiered, and reports whether that has changed.
func (t *tieredTopics) note(topic string, tiered bool) (changed bool) {
	if !tiered {
		_, was := t.names.LoadAndDelete(topic)
		return was
	}
	_, was := t.names.Swap(topic, true)
	return !was
}

// IsTiered reports whether a topic uses tiered storage.
func (a *Applier) IsTiered(topic string) bool {
	_, tiered := a.tiered.names.Load(topic)
	return tiered
}

// OnTieringChange calls f when a topic begins or ceases to use tiered storage.
func (a *Applier) OnTieringChange(f func(topic string)) { a.tiered.changed.Add(f) }

// noteTiering records a topic's configuration.
func (a *Applier) noteTiering(topic string, own map[string]string) {
	tiered := dynconfig.IsTiered(own)
	if !a.tiered.note(topic, tiered) {
		return
	}
	if tiered {
		a.cfg.Logger.Error("a topic uses tiered storage, which Gracchus does not support; this broker leaves its partitions alone, and will not start again while the topic exists", "topic", topic)
	}
	a.tiered.changed.Publish(topic)
}

// refuseTiered returns an error if one of the cluster's topics is tiered. A topic that is being deleted does not
// count, because its deletion may wait for this broker.
func (a *Applier) refuseTiered(ctx context.Context, topics []string, own map[string]dynconfig.Overrides) error {
	const most = 10
	tiered := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !dynconfig.IsTiered(own[topic].Values) })
	if len(tiered) > 0 && a.cfg.Settings.Broker().Topics.DeleteEnable {
		deleting, err := a.zk.Topics.DeletionRequests(ctx, nil)
		if err != nil {
			return err
		}
		tiered = slices.DeleteFunc(tiered, func(topic string) bool { return slices.Contains(deleting, topic) })
	}
	if len(tiered) == 0 {
		return nil
	}
	return fmt.Errorf("the cluster has topics with remote.storage.enable=true (%s), and Gracchus does not support tiered storage: "+
		"keep Kafka, or let Kafka copy their records to other topics and delete them; no log was opened", text.List(tiered, most))
}
