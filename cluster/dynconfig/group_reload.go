package dynconfig

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// This file updates w.current, a broker's cache of the settings of all groups. ZooKeeper's watches only mark groups as stale. A
// reload then reads these groups, and sets their watches again.

type staleGroups struct {
	all    bool // read the list of groups, and each group
	list   bool // read the list of groups, and the groups that are new in it
	groups map[string]bool
}

func (w *GroupWatcher) markStale(s staleGroups) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stale.all = w.stale.all || s.all
	w.stale.list = w.stale.list || s.list
	if w.stale.groups == nil {
		w.stale.groups = map[string]bool{}
	}
	maps.Copy(w.stale.groups, s.groups)
}

func (w *GroupWatcher) takeStale() staleGroups {
	w.mu.Lock()
	defer w.mu.Unlock()
	stale := w.stale
	w.stale = staleGroups{}
	return stale
}

func (w *GroupWatcher) reloadAndLog(ctx context.Context, stale staleGroups) error {
	unusable, err := w.reload(ctx, stale)
	for _, err := range unusable {
		w.log.Error("the settings of a group are invalid; the previous ones stay in force", "err", err)
	}
	return err
}

// reload collects the names of the stale groups, reads their settings, and publishes a new map. After an error, it marks all of
// that as stale again. unusable has an error for each group whose settings are invalid.
func (w *GroupWatcher) reload(ctx context.Context, stale staleGroups) (unusable []error, err error) {
	defer func() {
		if err != nil {
			w.markStale(stale)
		}
	}()
	if err := w.reading.Acquire(ctx); err != nil { // one reload at a time, so that an older one cannot overwrite a newer one
		return nil, err
	}
	defer w.reading.Release()
	current := *w.current.Load()
	groups, err := w.namesToRead(ctx, stale, current)
	if err != nil {
		return nil, err
	}
	if len(groups) == 0 {
		return nil, nil
	}
	entries, err := w.zk.GroupSettings(ctx, groups, w.watch)
	if err != nil {
		return nil, err
	}
	next := maps.Clone(current)
	for i, e := range entries {
		switch err := checkStored(e, groupconfig.CheckStored); {
		case err != nil:
			unusable = append(unusable, err)
		case len(e.Values) == 0:
			delete(next, groups[i])
		default:
			next[groups[i]] = w.brokerConfig.Settings(e.Values)
		}
	}
	w.current.Store(&next)
	for _, group := range groups {
		w.logPause(group, current[group], next[group])
	}
	return unusable, nil
}

// namesToRead returns the names of the stale groups, sorted. current has the groups that the watcher knows.
func (w *GroupWatcher) namesToRead(ctx context.Context, stale staleGroups, current map[string]*groupconfig.Settings) ([]string, error) {
	groups := slices.Collect(maps.Keys(stale.groups))
	if stale.all {
		// Read the known groups, whose nodes may be gone. The listing below adds all other groups.
		groups = slices.AppendSeq(groups, maps.Keys(current))
	}
	if stale.all || stale.list {
		listed, err := w.zk.Groups(ctx, w.watch)
		if err != nil {
			return nil, err
		}
		newGroups := slices.DeleteFunc(listed, func(group string) bool { return current[group] != nil })
		groups = append(groups, newGroups...)
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// logPause logs that a queue was paused or resumed. old and now are nil if the group has no settings.
func (w *GroupWatcher) logPause(group string, old, now *groupconfig.Settings) {
	wasPaused := old != nil && old.Queue.Paused
	isPaused := now != nil && now.Queue.Paused
	switch {
	case isPaused && !wasPaused:
		w.log.Info("a queue is paused, and delivers no records until gracchus group resume", "group", loglimit.Shorten(group))
	case wasPaused && !isPaused:
		w.log.Info("a queue is resumed", "group", loglimit.Shorten(group))
	}
}
