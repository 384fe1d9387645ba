package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the part of Watcher that reads changed configurations and applies them.
//
// w.load runs at the start, and w.changed runs for new notifications. Both add entities to w.pending and call w.apply, which reads
// these entities and reports them to a callback: w.cfg.Topic for topics, w.cfg.Broker for brokers, and w.cfg.Entity for clients.
// w.notified marks the pending entities that a notification has named. Only these are logged as changed.

func (w *Watcher) brokerEntities() []zkmeta.ConfigEntity {
	return []zkmeta.ConfigEntity{zkmeta.DefaultConfig(zkmeta.BrokerEntities), zkmeta.BrokerConfig(w.cfg.BrokerID)}
}

// load reads the configurations of the broker and of all clients. It is called at the start, and again when notifications
// were missed. It need not list the topics, because it triggers the callback w.cfg.Broker, which reloads all of them.
func (w *Watcher) load(ctx context.Context) error {
	if w.begun {
		w.cfg.Logger.Info("changes of configurations may have been missed; all configurations are read again")
		w.addPending(w.brokerEntities())
	} else if err := w.begin(ctx); err != nil {
		return err
	}
	w.clients.missed = true // makes apply read all clients
	return w.apply(ctx)
}

// begin reads the broker's dynamic configuration for the first time. A running broker that refuses a property keeps its previous
// value. At the start there is no previous value, so two kinds of refused properties prevent the start:
//
//   - a property of tiered storage that belongs in server.properties, and has another value in ZooKeeper;
//   - an invalid value that topics would inherit, such as a retention time. Using the default instead could delete records.
func (w *Watcher) begin(ctx context.Context) error {
	entries, err := w.zk.GetAll(ctx, w.brokerEntities())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Err != nil {
			return fmt.Errorf("%w: %w", ErrUnusable, e.Err)
		}
		for name, reason := range w.setBroker(e) {
			if errors.Is(reason, remoteconfig.ErrOnlyInFile) {
				return fmt.Errorf("%w: znode %s: %s: %w", ErrUnusable, e.Entity.Path(), name, remoteconfig.ErrOnlyInFile)
			}
			topicsInheritInvalidValue := config.DefaultUnknown(name, reason)
			if topicsInheritInvalidValue {
				return fmt.Errorf("%w: znode %s: %w", ErrUnusable, e.Entity.Path(), reason)
			}
		}
	}
	w.begun = true
	w.brokerConfigChanged = true
	return nil
}

// changed applies notifications. If one of them cannot be read, it may be about any entity, so everything is loaded again.
func (w *Watcher) changed(ctx context.Context, notifications []zkmeta.Notification) error {
	changed, malformed := zkmeta.ChangedConfigs(notifications)
	w.addPending(changed)
	if w.notified == nil {
		w.notified = make(map[zkmeta.ConfigEntity]bool, len(changed))
	}
	for _, e := range changed {
		w.notified[e] = true
	}
	for _, err := range malformed {
		w.cfg.Logger.Warn("a configuration change notification cannot be read; all configurations are read again", "err", err)
	}
	if len(malformed) > 0 {
		return w.load(ctx)
	}
	return w.apply(ctx)
}

func (w *Watcher) addPending(changed []zkmeta.ConfigEntity) {
	known := make(map[zkmeta.ConfigEntity]bool, len(w.pending)+len(changed))
	for _, e := range w.pending {
		known[e] = true
	}
	for _, e := range changed {
		if !known[e] {
			known[e] = true
			w.pending = append(w.pending, e)
		}
	}
}

// apply reads the pending entities, and applies those that concern this broker. After an error, unapplied ones stay pending.
func (w *Watcher) apply(ctx context.Context) error {
	if err := w.collectPending(ctx); err != nil {
		return err
	}
	if len(w.pending) > 0 {
		entries, err := w.zk.GetAll(ctx, w.pending)
		if err != nil {
			return err
		}
		w.pending = nil
		for _, e := range entries {
			applied := w.applyEntry(e)
			if applied && w.notified[e.Entity] { // an entity that was only reloaded is not logged as changed
				w.changeLog.log(e)
			}
		}
		w.notified = nil
	}
	if w.brokerConfigChanged {
		if err := w.cfg.Broker(ctx); err != nil {
			return err
		}
		w.brokerConfigChanged = false
	}
	return nil
}

// collectPending adds the entities that Reload and ReloadAll have requested, and all clients if their changes may have been missed.
func (w *Watcher) collectPending(ctx context.Context) error {
	w.mu.Lock()
	requested := w.requested
	w.requested = nil
	w.mu.Unlock()
	w.addPending(requested)
	if w.clients.missed && w.cfg.Entity != nil { // without the callback, nobody needs the configurations of clients
		all, err := w.clients.all(ctx, w.zk)
		if err != nil {
			return err
		}
		w.addPending(all)
	}
	w.clients.missed = false
	return nil
}

// applyEntry applies one configuration. It returns false if the configuration is invalid, or belongs to another broker.
func (w *Watcher) applyEntry(e zkmeta.ConfigEntry) bool {
	kind := e.Entity.Kind()
	if kind == zkmeta.TopicEntities {
		e.Err = validatedOverrides(e).Err
	}
	switch {
	case e.Err != nil:
		w.cfg.Logger.Error("a configuration cannot be used; the previous values stay in effect", "entity", e.Entity, "err", e.Err)
		return false
	case kind == zkmeta.TopicEntities:
		w.cfg.Topic(e.Entity.Name(), e.Values)
	case kind != zkmeta.BrokerEntities: // a client
		if w.cfg.Entity == nil {
			break
		}
		mustReport := w.clients.record(e.Entity, len(e.Values) > 0)
		if mustReport {
			w.cfg.Entity(e.Entity, e.Values)
		}
	case slices.Contains(w.brokerEntities(), e.Entity):
		w.setBroker(e)
		w.brokerConfigChanged = true
	default:
		return false
	}
	return true
}

// setBroker writes a dynamic configuration to Settings. It returns the rejected properties.
func (w *Watcher) setBroker(e zkmeta.ConfigEntry) (refused map[string]error) {
	if e.Entity == zkmeta.BrokerConfig(w.cfg.BrokerID) {
		refused = w.settings.SetBrokerOverrides(e.Values)
	} else {
		refused = w.settings.SetClusterDefaults(e.Values)
	}
	for name, err := range refused {
		w.cfg.Logger.Warn("a dynamic property has no effect", "property", name, "reason", err)
	}
	return refused
}

// clientEntities remembers which clients have a configuration, so that the Watcher notices when a configuration is removed.
type clientEntities struct {
	configured map[zkmeta.ConfigEntity]struct{}
	missed     bool // changes may have been missed, so all clients must be read
}

// record stores whether an entity has a configuration. It returns false if the entity has none and had none before, so that
// there is nothing to report.
func (c *clientEntities) record(e zkmeta.ConfigEntity, configured bool) bool {
	if !configured {
		_, had := c.configured[e]
		delete(c.configured, e)
		return had
	}
	if c.configured == nil {
		c.configured = map[zkmeta.ConfigEntity]struct{}{}
	}
	c.configured[e] = struct{}{}
	return true
}

// all returns the entities that have a configuration, or had one when it was last read.
func (c *clientEntities) all(ctx context.Context, zk *zkmeta.Configs) ([]zkmeta.ConfigEntity, error) {
	entities, err := zk.QuotaEntities(ctx)
	return slices.AppendSeq(entities, maps.Keys(c.configured)), err
}
