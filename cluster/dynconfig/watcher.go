package dynconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// WatcherOptions are the options of a Watcher. The callbacks never run concurrently. During Start they run on the caller's
// goroutine, and later on the watcher's own.
type WatcherOptions struct {
	BrokerID int32
	// Topic is called with the overrides of a topic that has changed.
	Topic func(topic string, overrides map[string]string)
	// Broker is a callback that must apply the configurations of all topics again. It may be nil. It is called:
	//   - when this broker's dynamic configuration, which all topics inherit, has changed in config.Settings;
	//   - when changes of topics may have been missed;
	//   - again after it has returned an error.
	Broker func(ctx context.Context) error
	// Entity may be nil. It is called with the quotas and SCRAM credentials of a user, a client id, a pair of both, or an address.
	// Start calls it for each such entity. Later it is called for an entity that has changed, or may have changed. values is
	// empty if the configuration was removed.
	Entity func(entity zkmeta.ConfigEntity, values map[string]string)
	Logger *slog.Logger
}

// Watcher applies configuration changes without a restart. It follows the notifications in /config/changes. A notification
// contains only the name of the changed entity. The watcher then reads the entity. It writes the configurations of brokers to
// Settings, and passes the others to callbacks.
//
// A configuration that cannot be read, or has an invalid value, is not applied. Using the
// defaults instead could delete records.
type Watcher struct {
	cfg      WatcherOptions
	zk       *zkmeta.Configs
	settings *config.Settings
	listener *zkmeta.Listener

	// Only the listener's callbacks in changes.go use these fields.
	begun               bool                         // the broker's configuration was read once
	pending             []zkmeta.ConfigEntity        // the entities that must be read
	notified            map[zkmeta.ConfigEntity]bool // the pending entities that a notification has named; only their changes are logged
	changeLog           *changeLog
	clients             clientEntities
	brokerConfigChanged bool // the callback Broker must be called

	mu        sync.Mutex            // guards requested
	requested []zkmeta.ConfigEntity // by Reload and ReloadAll

	reencrypting async.Group // encrypts the broker's passwords in ZooKeeper with a new secret
}

const retryAfter = time.Second

// NewWatcher validates the options. The caller must pass session events to OnSession.
func NewWatcher(cfg WatcherOptions, zk *zkmeta.Configs, settings *config.Settings) (*Watcher, error) {
	if cfg.Topic == nil || zk == nil || settings == nil {
		return nil, errors.New("dynconfig: a callback for topics, a ZooKeeper client and settings are required")
	}
	if cfg.Broker == nil {
		cfg.Broker = func(context.Context) error { return nil }
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	w := &Watcher{cfg: cfg, zk: zk, settings: settings, changeLog: newChangeLog(cfg.Logger, settings)}
	w.listener = zkmeta.NewListener(zk.Changes(), zkmeta.ListenerConfig{Load: w.load, Apply: w.changed, Log: cfg.Logger})
	return w, nil
}

// OnSession makes the watcher read the notifications when a session begins or is resumed.
// It returns at once.
func (w *Watcher) OnSession(e session.Event) { w.listener.OnSession(e) }

// Reload makes the watcher read a topic's configuration again. Call it after creating a
// log, which may have missed changes. It returns at once.
func (w *Watcher) Reload(topic string) { w.request(zkmeta.TopicConfig(topic)) }

// ReloadAll makes the watcher read the configurations of the broker and of all topics
// again. Call it after opening logs, which may have missed changes. It returns at once.
//
// It requests only two entities: this broker, and the defaults for all brokers. After reading them, the watcher calls the callback
// Broker even if nothing has changed. That callback applies the configurations of all topics again.
func (w *Watcher) ReloadAll() { w.request(w.brokerEntities()...) }

func (w *Watcher) request(entities ...zkmeta.ConfigEntity) {
	w.mu.Lock()
	w.requested = append(w.requested, entities...)
	w.mu.Unlock()
	w.listener.Again() // makes the listener call w.changed, even without a new notification
}

// Start loads the broker's dynamic configuration into Settings, and those of all users,
// clients and addresses. Then it follows all changes. Logs that are opened later read the
// configurations of their topics themselves. ctx limits only the start. If the error wraps
// ErrUnusable, a stored configuration is invalid, and Start may be called again after its repair.
func (w *Watcher) Start(ctx context.Context) error {
	if err := w.listener.Start(ctx); err != nil {
		return fmt.Errorf("loading the dynamic configuration: %w", err)
	}
	w.reencrypting.Go(w.reencrypt)
	return nil
}

// maxCatchUp bounds CatchUp. It matters only if ZooKeeper does not respond or the session has ended.
const maxCatchUp = time.Second

// CatchUp waits until this broker has applied the changes that it has written to ZooKeeper. A client that has changed something
// then sees the effect with its next request. CatchUp gives up after maxCatchUp without an error, because the changes are
// stored, and take effect later.
func (w *Watcher) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxCatchUp)
	defer cancel()
	if err := w.listener.CatchUp(ctx); err != nil {
		w.cfg.Logger.Debug("the response to a change of configurations is sent before the change has an effect here", "err", err)
	}
}

// Stop ends the watcher.
func (w *Watcher) Stop(ctx context.Context) error {
	if err := w.reencrypting.StopWithin(ctx); err != nil {
		return fmt.Errorf("stopping the configuration watcher: %w", err)
	}
	return w.listener.Stop(ctx)
}
