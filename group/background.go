package group

import (
	"context"
	"time"
)

// backgroundWork is work that takes too long for a step, and therefore runs in a goroutine.
type backgroundWork interface {
	// compute does the work. No lock is held, so it must not read the group. ctx ends when this
	// broker stops coordinating the group.
	compute(ctx context.Context, c *Coordinator)
	// finish is the step that uses the result. The group may have changed its type by then.
	finish(g *group, now time.Time, fx *effects)
}

// backgroundAction is the action that starts work in a goroutine. If the group has moved to another
// coordinator, the work is dropped.
type backgroundAction struct{ work backgroundWork }

func (a backgroundAction) run(c *Coordinator, e *groupEntry) {
	// Go fails only if this broker no longer leads the group's partition.
	_ = e.Partition.Go(func(ctx context.Context) {
		a.work.compute(ctx, c)
		var fx effects
		g, now := e.Begin()
		if !g.dead && ctx.Err() == nil {
			a.work.finish(g, now, &fx)
		}
		e.End(&fx)
	})
}
