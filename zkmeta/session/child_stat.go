package session

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ChildStat does what the operation Children does, but returns only the node's Stat. Its cost does not
// depend on the number of children, except with ZooKeeper before 3.6, which must list them to set w.
// See Do for session and ctx.
func (c *Client) ChildStat(ctx context.Context, session ID, path string, w *Watch) (Stat, error) {
	if w == nil {
		r, err := c.Do1(ctx, session, Exists(path, nil))
		return r.Stat, err
	}
	if !c.noAddWatch.Load() {
		results := c.Do(ctx, session, watchChildren(path, w), Exists(path, nil))
		if _, refused := errors.AsType[zkproto.Error](results[0].Err); !refused {
			return results[1].Stat, errors.Join(results[0].Err, results[1].Err)
		}
		c.noAddWatch.Store(true)
	}
	r, err := c.Do1(ctx, session, Children(path, w))
	return r.Stat, err
}
