package configs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/broker/internal/fanout"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The older records of a tiered topic are in remote storage, which a broker without tiered storage cannot read.
// Serving such a topic would hide them, so that broker refuses it. It does not start if such a topic exists (refuseTiered). If a
// topic becomes tiered while the broker runs, the broker leaves that topic's partitions alone (updateRefusal).

// addRemoteStore is the advice that ends the messages about refused topics.
const addRemoteStore = "set gracchus.remote.url, or remote.log.storage.system.enable=true and rsm.config.*, " +
	"for the store that has the remote segments"

// tieredTopics are the tiered topics that this broker refuses, according to the configurations that it has read last.
type tieredTopics struct {
	names   sync.Map
	changed fanout.Subscribers[string] // called with a topic that was added to names or removed from it
}

func (t *tieredTopics) set(topic string, tiered bool) (changed bool) {
	if !tiered {
		_, was := t.names.LoadAndDelete(topic)
		return was
	}
	_, was := t.names.Swap(topic, true)
	return !was
}

// LacksTiering reports whether a topic uses tiered storage although this broker has it off.
func (a *Applier) LacksTiering(topic string) bool {
	_, tiered := a.refusedTiered.names.Load(topic)
	return tiered
}

// OnTieringChange calls f when the result of LacksTiering changes for a topic.
func (a *Applier) OnTieringChange(f func(topic string)) { a.refusedTiered.changed.Add(f) }

// updateRefusal decides from a topic's settings whether this broker refuses the topic. It stores the result for LacksTiering.
func (a *Applier) updateRefusal(topic string, own map[string]string) (refused bool) {
	refused = a.cfg.Settings.Broker().Remote == nil && dynconfig.IsTiered(own) && dynconfig.CanBeTiered(topic)
	if changed := a.refusedTiered.set(topic, refused); !changed {
		return refused
	}
	if refused {
		a.cfg.Logger.Error("a topic uses tiered storage, but this broker has it off; it leaves the topic's partitions alone, "+
			"and will not start again until you "+addRemoteStore, "topic", topic)
	}
	a.refusedTiered.changed.Publish(topic)
	return refused
}

// withTieringRules returns the configuration of a topic. It enforces the rules of tiered storage even if the znode or the
// broker's defaults break them. For example, a tiered topic is never compacted.
func (a *Applier) withTieringRules(topic string, own map[string]string) *config.Topic {
	if topic == remoteconfig.MetadataTopicName {
		own = metadataOverrides(own)
	}
	cfg := a.cfg.Settings.Topic(own)
	cfg.RemoteStorage = cfg.RemoteStorage && dynconfig.CanBeTiered(topic) // the brokers' internal topics always stay local
	if cfg.RemoteStorage && cfg.Compact {
		a.cfg.Logger.Warn("a tiered topic has or inherits the cleanup policy compact, and is not compacted; "+
			"set its cleanup.policy=delete", "topic", topic)
		suspendCompaction(cfg)
	}
	if cfg.RemoteStorage && !cfg.Delete { // without the policy delete, no limit of retention applies, neither local nor remote
		suspendRetention(cfg)
	}
	return cfg
}

// metadataOverrides returns the settings of __remote_log_metadata, which has the list of remote segments. The topic inherits no
// retention from the broker. Its records are synced before they are acknowledged: once a record says that a segment is in
// remote storage, the local segment may be deleted.
func metadataOverrides(own map[string]string) map[string]string {
	all := KeepEverything()
	maps.Copy(all, own)
	all["cleanup.policy"] = "delete"
	all["flush.messages"] = "1"
	return all
}

// refuseTiered returns an error if one of the cluster's topics is tiered, and this broker has tiered storage off. A
// topic that is being deleted does not count, because its deletion may wait for this broker.
func (a *Applier) refuseTiered(ctx context.Context, topics []string, own map[string]dynconfig.Overrides) error {
	if a.cfg.Settings.Broker().Remote != nil {
		return nil
	}
	const maxNamed = 10 // the most topics that the error names
	tiered := slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !own[topic].Tiered })
	if len(tiered) > 0 && a.cfg.Settings.Broker().Topics.DeleteEnable { // without delete.topic.enable, no deletion is carried out
		deleting, err := a.zk.Topics.DeletionRequests(ctx, nil)
		if err != nil {
			return err
		}
		tiered = slices.DeleteFunc(tiered, func(topic string) bool { return slices.Contains(deleting, topic) })
	}
	if len(tiered) == 0 {
		return nil
	}
	return fmt.Errorf("the cluster has topics with remote.storage.enable=true (%s), but this broker has tiered storage off: %s; "+
		"no log was opened",
		text.List(tiered, maxNamed), addRemoteStore)
}
