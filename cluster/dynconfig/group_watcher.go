package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// GroupWatcher caches the settings of all groups. It watches /config/groups and each node below it, and reads only what has
// changed. It is safe for concurrent use.
//
// A watch only marks a group or the list of groups as stale. A goroutine (the method run) then reads what is stale.
//
// If a group's stored settings are invalid, the group keeps its previous ones. With the defaults instead, it could lose its dead
// letters, or get records of aborted transactions.
type GroupWatcher struct {
	zk           *zkmeta.Configs
	brokerConfig *groupconfig.Broker // the broker's defaults and bounds for the settings of groups
	log          *slog.Logger
	watch        *session.Watch
	current      atomic.Pointer[map[string]*groupconfig.Settings] // by group; the map is immutable

	wake    chan struct{}
	reading *budget.Slots // one slot, held during a read, so that an older one cannot overwrite a newer one
	running async.Group

	mu    sync.Mutex
	stale staleGroups
}

// NewGroupWatcher returns a watcher that has not started. The caller must pass session events to OnSession.
func NewGroupWatcher(zk *zkmeta.Configs, brokerConfig *groupconfig.Broker, log *slog.Logger) *GroupWatcher {
	w := &GroupWatcher{zk: zk, brokerConfig: brokerConfig, log: log, wake: make(chan struct{}, 1), reading: budget.NewSlots(1)}
	w.current.Store(&map[string]*groupconfig.Settings{})
	w.watch = session.NewWatch(func(e session.WatchEvent) {
		if group, ok := zkmeta.GroupOfPath(e.Path); ok {
			w.markStale(staleGroups{groups: map[string]bool{group: true}})
		} else {
			w.markStale(staleGroups{list: true})
		}
		async.Signal(w.wake)
	})
	return w
}

// Settings returns the settings of a group, or the defaults if it has none. It is a [groupconfig.Lookup].
func (w *GroupWatcher) Settings(group string) *groupconfig.Settings {
	if own := (*w.current.Load())[group]; own != nil {
		return own
	}
	return &w.brokerConfig.Defaults
}

// GroupsWith returns the groups that have settings of their own, and whose queue settings meet a condition.
func (w *GroupWatcher) GroupsWith(wanted func(*groupconfig.Queue) bool) (groups []string) {
	for group, own := range *w.current.Load() {
		if wanted(&own.Queue) {
			groups = append(groups, group)
		}
	}
	return groups
}

func (w *GroupWatcher) count() int { return len(*w.current.Load()) }

// OnSession makes the watcher read everything again in a new session, which has no watches. It returns at once.
func (w *GroupWatcher) OnSession(e session.Event) {
	switch e.Kind {
	case session.Expired:
		w.markStale(staleGroups{all: true})
	case session.Connected:
		async.Signal(w.wake)
	}
}

// Start reads all settings, and then follows their changes. ctx limits only the start. If the settings of a group are
// invalid, the error wraps ErrUnusable, and Start may be called again.
func (w *GroupWatcher) Start(ctx context.Context) error {
	unusable, err := w.reload(ctx, staleGroups{all: true})
	if err == nil && len(unusable) > 0 {
		err = unusable[0]
	}
	if err != nil {
		return fmt.Errorf("loading the settings of groups: %w", err)
	}
	w.running.Go(w.run)
	return nil
}

// Stop ends the watcher. It may be called without a Start.
func (w *GroupWatcher) Stop(ctx context.Context) error {
	if err := w.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stopping the watcher of the settings of groups: %w", err)
	}
	return nil
}

func (w *GroupWatcher) run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-w.wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
		retry = nil
		stale := w.takeStale()
		err := w.reloadAndLog(ctx, stale)
		if err != nil && ctx.Err() == nil {
			if !errors.Is(err, session.ErrExpired) {
				w.log.Error("cannot follow the settings of groups", "err", err, "retry_in", retryAfter)
			}
			retry = time.After(retryAfter)
		}
		if pause := pauseAfterList(w.count()); stale.list && pause > 0 {
			_ = async.Sleep(ctx, pause)
		}
	}
}

// pauseAfterList returns how long the watcher waits after it has listed this number of groups, for example 200 ms for 10,000.
// A watch does not say which group is new, so each new group makes every broker list all groups. The pause lets one list cover many.
func pauseAfterList(groups int) time.Duration { return time.Duration(groups/50) * time.Millisecond }

// lags reports whether the watcher's cache is behind e, the settings of a group that the caller has just read from ZooKeeper.
// The caller can then call catchUp. Invalid settings do not count, because they are never applied.
func (w *GroupWatcher) lags(group string, e zkmeta.ConfigEntry) bool {
	applied := (*w.current.Load())[group]
	bothEmpty := applied == nil && len(e.Values) == 0
	if bothEmpty || checkStored(e, groupconfig.CheckStored) != nil {
		return false
	}
	return !reflect.DeepEqual(w.Settings(group), w.brokerConfig.Settings(e.Values))
}

// catchUp reads and applies the settings of these groups now, without waiting for their watches. After an error, it wakes
// the watcher's goroutine to try again.
func (w *GroupWatcher) catchUp(ctx context.Context, groups ...string) error {
	stale := staleGroups{groups: map[string]bool{}}
	for _, group := range groups {
		stale.groups[group] = true
	}
	err := w.reloadAndLog(ctx, stale)
	if err != nil {
		async.Signal(w.wake)
	}
	return err
}
