// Package configs applies the dynamic configurations in ZooKeeper to a running broker: those of topics to
// the logs, those of users and clients to credentials and quotas, and the broker's own configuration to the parts that
// subscribe to it. It also keeps the settings of groups.
//
// In this package, own has the settings that a topic has of its own. Settings.Broker().Remote is nil if this broker has tiered storage
// off.
package configs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/fanout"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Config is what an Applier needs.
type Config struct {
	BrokerID  int32
	ClusterID string
	Settings  *config.Settings
	Store     *storage.Store
	// Migrate changes the stored configurations of earlier formats, before they are read. It is called again if its error wraps
	// dynconfig.ErrUnusable.
	Migrate func(context.Context) error
	// ChangeListeners opens and closes listeners after the broker's configuration has changed. After an
	// error it is called again.
	ChangeListeners func(context.Context) error
	// Holds reports whether a topic is held: after a restore of the metadata from a backup, retention and compaction must leave
	// such a topic alone.
	Holds func(topic string) bool
	// LostRelay reports whether a held topic was a relay topic, and has lost its relay settings in the restore.
	LostRelay     func(topic string) bool
	Logger        *slog.Logger
	WatcherLogger *slog.Logger
}

// Applier applies the dynamic configurations. It is safe for concurrent use.
type Applier struct {
	cfg     Config
	zk      *zkmeta.Client
	watcher *dynconfig.Watcher
	groups  *dynconfig.GroupConfigs

	users         *scram.Users
	quotas        *Quotas
	strays        strays       // the topics that have logs here, but are not in ZooKeeper
	refusedTiered tieredTopics // the topics with tiered storage that this broker refuses

	brokerChanged  fanout.Subscribers[struct{}]
	topicApplied   fanout.Subscribers[string]
	uncleanEnabled fanout.Subscribers[struct{}]
	topicsAtStart  []string // sorted; set by LoadLogs
}

// New returns an Applier that has not started.
func New(cfg Config, zk *zkmeta.Client) (a *Applier, err error) {
	a = &Applier{cfg: cfg, zk: zk, users: scram.NewUsers(cfg.ClusterID), quotas: newQuotas(cfg.Settings.Broker().Quotas, cfg.Logger)}
	a.watcher, err = dynconfig.NewWatcher(dynconfig.WatcherOptions{
		BrokerID: cfg.BrokerID,
		Topic:    a.topicChanged,
		Broker:   a.brokerConfigChanged,
		Entity:   a.entityChanged,
		Logger:   cfg.WatcherLogger,
	}, zk.Configs, cfg.Settings)
	if err != nil {
		return nil, err
	}
	limits := groupconfig.NewBroker(cfg.Settings.Broker().GroupProperties)
	a.groups = &dynconfig.GroupConfigs{
		ZooKeeper: zk,
		Limits:    limits,
		Watcher:   dynconfig.NewGroupWatcher(zk.Configs, limits, cfg.Logger),
	}
	return a, nil
}

// Start applies all configurations, and then follows their changes.
func (a *Applier) Start(ctx context.Context) error {
	if err := a.retryUntilValid(ctx, a.cfg.Migrate); err != nil {
		return err
	}
	if err := a.retryUntilValid(ctx, a.groups.Watcher.Start); err != nil {
		return err
	}
	if err := a.retryUntilValid(ctx, a.watcher.Start); err != nil {
		return errors.Join(err, a.groups.Watcher.Stop(context.WithoutCancel(ctx)))
	}
	return nil
}

// Stop stops following changes.
func (a *Applier) Stop(ctx context.Context) error {
	return errors.Join(a.watcher.Stop(ctx), a.groups.Watcher.Stop(ctx))
}

// Groups returns the settings of groups.
func (a *Applier) Groups() *dynconfig.GroupConfigs { return a.groups }

// Watcher returns the watcher that reads the configurations.
func (a *Applier) Watcher() *dynconfig.Watcher { return a.watcher }

// Users returns the SCRAM credentials.
func (a *Applier) Users() *scram.Users { return a.users }

// Quotas returns the quotas of clients and connections.
func (a *Applier) Quotas() *Quotas { return a.quotas }

// OnBrokerChange calls f whenever this broker's dynamic configuration has changed.
func (a *Applier) OnBrokerChange(f func()) { a.brokerChanged.Add(func(struct{}) { f() }) }

// OnUncleanElectionEnabled calls f whenever a configuration that allows unclean leader election is applied.
func (a *Applier) OnUncleanElectionEnabled(f func()) { a.uncleanEnabled.Add(func(struct{}) { f() }) }

// OnTopicChange calls f after the logs of a topic have got a new configuration. f must not block.
func (a *Applier) OnTopicChange(f func(topic string)) { a.topicApplied.Add(f) }

// topicChanged applies the configuration of a topic to its logs. own has the settings that the topic overrides.
func (a *Applier) topicChanged(topic string, own map[string]string) {
	settings := a.effective(topic, own) // adds the broker's defaults; for a held topic, it also turns off retention and compaction
	a.cfg.Store.SetTopicConfig(topic, settings)
	a.topicApplied.Publish(topic)
	if settings.UncleanLeaderElection {
		a.uncleanEnabled.Publish(struct{}{})
	}
}

// entityChanged passes the configuration of a user, a client id, a pair of both or an address to the
// parts that use it. It is called for every entity before the first request is served, and again after each change. values
// is empty if the configuration was removed.
func (a *Applier) entityChanged(entity zkmeta.ConfigEntity, values map[string]string) {
	a.userChanged(entity, values)
	a.quotas.set(entity, values)
}

// brokerConfigChanged applies a change of this broker's dynamic configuration: to the subscribers, to the listeners, and to every
// log, because topics take their defaults from it. If the configuration of a topic is invalid, its log keeps the previous one.
func (a *Applier) brokerConfigChanged(ctx context.Context) error {
	a.brokerChanged.Publish(struct{}{})
	if err := a.cfg.ChangeListeners(ctx); err != nil {
		return err
	}
	if a.cfg.Settings.Broker().Log.UncleanLeaderElection {
		a.uncleanEnabled.Publish(struct{}{})
	}
	here := map[string]bool{}
	for tp := range a.cfg.Store.Logs() {
		here[tp.Topic] = true
	}
	if len(here) == 0 {
		return nil
	}
	allTopics, overrides, err := a.readTopics(ctx)
	if err != nil {
		return err
	}
	configOf := a.newConfigLookup(allTopics, overrides) // the logs of a topic that is not in allTopics keep all their records
	for topic := range here {
		cfg, err := configOf(topic)
		if err != nil {
			a.cfg.Logger.Error("the configuration of a topic is invalid; the previous one stays in force", "topic", topic, "err", err)
			continue
		}
		a.cfg.Store.SetTopicConfig(topic, cfg)
		// Notify for every topic. Besides the new defaults, cfg may have a change of the topic itself whose notification was missed.
		a.topicApplied.Publish(topic)
	}
	return nil
}

// retryUntilValid runs a step of the start that needs valid configurations. If one is invalid, the
// broker does not start, as with Kafka. But if the embedded ZooKeeper listens for clients, the broker waits and retries.
// If it stopped, that ZooKeeper would stop too, and nobody could correct the configuration.
func (a *Applier) retryUntilValid(ctx context.Context, step func(context.Context) error) error {
	const pause = time.Second
	zooKeeper := a.cfg.Settings.Broker().ZooKeeper
	logged := ""
	for {
		err := step(ctx)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, dynconfig.ErrUnusable): // the cause is not an invalid configuration
			return err
		case !zooKeeper.Embedded:
			return fmt.Errorf("%w; correct it with a ZooKeeper client", err)
		case zooKeeper.EmbeddedListen == "":
			return fmt.Errorf("%w; set gracchus.zookeeper.listen, start the broker again, and correct it with a ZooKeeper client", err)
		case err.Error() != logged:
			logged = err.Error()
			a.cfg.Logger.Error("the start of the broker waits until this is corrected with a ZooKeeper client", "err", err)
		}
		if err := async.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
