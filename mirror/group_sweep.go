package mirror

import (
	"cmp"
	"context"
	"time"
)

// Start begins the only work that needs no mirror: it deletes what groups remember of deleted ones.
func (m *Manager) Start() { m.spawn(m.sweep) }

// sweep looks when a mirror is deleted, and as often as offsets expire. A group may have had no coordinator at the deletion.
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

func (c *Config) forgetDeletedMirrors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	topics := &groupTopics{cfg: c}
	groups, err := c.copiedGroups(ctx, topics)
	defined := c.Topics.Mirrors()
	isDeleted := func(mirror string) bool { return defined[mirror] == nil }
	hasLeft := func(name string) bool {
		t, known := topics.read[name]
		return known && !t.state.IsCopy() && isDeleted(t.mirror)
	}
	for _, some := range groups {
		for _, g := range some {
			err = cmp.Or(err, g.forget(ctx, hasLeft, isDeleted))
		}
	}
	return err
}
