package configs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
)

// LoadLogs opens the logs with the configurations of their topics.
func (a *Applier) LoadLogs(ctx context.Context) error {
	err := a.retryUntilValid(ctx, a.tryLoadLogs)
	a.strays.warn(a.cfg.Logger)
	return err
}

// configLookup computes the configuration of a topic with a log on this broker.
type configLookup func(topic string) (*config.Topic, error)

// tryLoadLogs opens the logs with the configurations of their topics. It fails if one of these is invalid, or if the cluster has
// a tiered topic while this broker has tiered storage off.
func (a *Applier) tryLoadLogs(ctx context.Context) error {
	// ZooKeeper is read once, and not before Store.Load has begun. Only from then on does the store remember changes of
	// configurations for logs that are not open yet, so an earlier read could miss a change.
	readOnce := sync.OnceValues(func() (configLookup, error) { return a.readTopicsAtStart(ctx) })
	var invalid []error
	defaults := a.cfg.Settings.Broker()
	err := a.cfg.Store.Load(ctx, func(topic string) *config.Topic {
		configOf, err := readOnce()
		if err != nil {
			return nil // makes Load fail
		}
		cfg, err := configOf(topic)
		if err != nil {
			invalid = append(invalid, err)
		}
		return cfg
	})
	_, readErr := readOnce() // if there are no logs, this is the first call
	// Prefer these errors to the error of Load, because they are the reason why Load got a nil configuration.
	if cause := errors.Join(append(invalid, readErr)...); cause != nil {
		return cause
	}
	if err != nil {
		return err
	}
	if a.cfg.Settings.Broker() != defaults { // the broker's defaults have changed during the load
		a.watcher.ReloadAll()
	}
	return nil
}

// readTopicsAtStart reads the topics from ZooKeeper, and keeps their names for TopicExisted.
func (a *Applier) readTopicsAtStart(ctx context.Context) (configLookup, error) {
	allTopics, own, err := a.readTopics(ctx)
	if err != nil {
		return nil, err
	}
	a.topicsAtStart = slices.Sorted(slices.Values(allTopics))
	if err := a.refuseTiered(ctx, allTopics, own); err != nil {
		return nil, err
	}
	return a.newConfigLookup(allTopics, own), nil
}

// readTopics returns the names of all topics, and their overrides.
func (a *Applier) readTopics(ctx context.Context) ([]string, map[string]dynconfig.Overrides, error) {
	names, err := a.zk.Topics.List(ctx, nil)
	if err != nil {
		return nil, nil, err
	}
	// Read the configurations after the names. A configuration is written before its topic, so each listed topic then has one.
	own, err := dynconfig.TopicConfigs(ctx, a.zk.Configs)
	if err != nil {
		return nil, nil, fmt.Errorf("read the topics' configurations: %w", err)
	}
	return names, own, nil
}

// newConfigLookup returns a lookup in the results of readTopics. A topic that has logs but is not in ZooKeeper, a stray, keeps all records.
func (a *Applier) newConfigLookup(allTopics []string, own map[string]dynconfig.Overrides) configLookup {
	inZooKeeper := make(map[string]bool, len(allTopics))
	for _, name := range allTopics {
		inZooKeeper[name] = true
	}
	return func(topic string) (*config.Topic, error) {
		if !inZooKeeper[topic] {
			a.strays.add(topic) // keeps its records safe even if settings for it arrive later
			return a.strayConfig(own[topic]), nil
		}
		if err := own[topic].Err; err != nil {
			return nil, err
		}
		return a.effective(topic, own[topic].Values), nil
	}
}

// TopicExisted reports whether ZooKeeper had a topic during LoadLogs. Call it only afterwards.
func (a *Applier) TopicExisted(topic string) bool {
	_, found := slices.BinarySearch(a.topicsAtStart, topic)
	return found
}
