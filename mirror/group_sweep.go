package mirror

import (
	"context"
	"time"
)

// This file deletes the copied offsets and settings of groups after their mirror is deleted.

// Start starts sweep, the only background work that also runs on a broker without a mirror.
func (m *Manager) Start() { m.spawn(m.sweep) }

// sweep runs forgetDeletedMirrors whenever a mirror is deleted. It also runs it at the interval of the offset retention check,
// because a group may have had no coordinator when the mirror was deleted.
func (m *Manager) sweep(ctx context.Context) {
	for {
		select {
		case <-m.deleted:
		case <-time.After(m.cfg.Settings.Broker().Offsets.RetentionCheck):
		case <-ctx.Done():
			return
		}
		if err := m.cfg.forgetDeletedMirrors(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("cannot delete what groups remember of deleted mirrors; it will be tried again", "err", err)
		}
	}
}

// forgetDeletedMirrors deletes what deleted mirrors have copied into the groups that this broker coordinates. It goes on
// after an error, and returns the first.
func (c *Config) forgetDeletedMirrors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	topics := &groupTopics{cfg: c}
	// loadGroupsWithCopies also fills topics.byName with the mirror and the state of each topic that the groups use.
	groupsByPartition, err := c.loadGroupsWithCopies(ctx, topics)
	defined := c.Topics.Mirrors.All()
	isDeleted := func(mirror string) bool { return defined[mirror] == nil }
	// A topic keeps its copied offsets as long as its mirror exists, or its state says that it is still a copy.
	ofDeletedMirror := func(topic string) bool {
		t, known := topics.byName[topic]
		return known && !t.state.IsCopy() && isDeleted(t.mirror)
	}
	for _, groups := range groupsByPartition {
		for _, g := range groups {
			forgetErr := g.forget(ctx, ofDeletedMirror, isDeleted)
			if err == nil {
				err = forgetErr
			}
		}
	}
	return err
}
