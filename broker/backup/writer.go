package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// multiBytes limits a multi, ZooKeeper's request for several changes at once. ZooKeeper's transaction is larger than its request, and
// both must stay below ZooKeeper's size limit, jute.maxbuffer.
const multiBytes = 128 << 10

// createAll creates nodes. In the list, parents must come before their children.
func createAll(ctx context.Context, zk *session.Client, all []Node) error {
	ops := make([]session.Op, len(all))
	for i, n := range all {
		ops[i] = session.Create(n.Path, n.Data, session.Persistent)
	}
	multis, results := doInMultis(ctx, zk, ops)
	// A multi is resent after a lost connection, and can then fail because a znode exists. Either the first attempt has succeeded,
	// and all its znodes exist. Or a starting broker has created one of them, and the others are missing. The error does not show
	// which, so repeat the operations one by one. A multi that was not resent had no earlier attempt, so any failure is an error.
	var again []session.Op
	for i, r := range results {
		if r.Err == nil {
			continue
		}
		if !r.Resent {
			return fmt.Errorf("create znodes: %w", r.Err)
		}
		again = append(again, multis[i]...)
	}
	for _, r := range zk.Do(ctx, currentSession, again...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNodeExists) {
			return fmt.Errorf("create znodes: %w", r.Err)
		}
	}
	return nil
}

// removeAll deletes nodes, children first. In the list, parents must come before their children. The marker's znode and its
// parent stay.
func removeAll(ctx context.Context, zk *session.Client, all []Node) error {
	var ops []session.Op
	for _, n := range slices.Backward(all) {
		if !holdsMarker(n.Path) {
			ops = append(ops, session.Delete(n.Path, session.AnyVersion))
		}
	}
	multis, results := doInMultis(ctx, zk, ops)
	// A znode that is gone already fails its whole multi, and then also the multis that delete the parents. So repeat the
	// operations of failed multis one by one.
	var again []session.Op
	for i, r := range results {
		if r.Err != nil {
			again = append(again, multis[i]...)
		}
	}
	for _, r := range zk.Do(ctx, currentSession, again...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return fmt.Errorf("delete znodes: %w", r.Err)
		}
	}
	return nil
}

// doInMultis sends operations in their order, many in each request. It returns the operations and the result of each
// request.
func doInMultis(ctx context.Context, zk *session.Client, ops []session.Op) (multis [][]session.Op, results []session.Result) {
	multis = slices.Collect(batches(ops, multiBytes, func(op session.Op) int { return op.Size() }))
	requests := make([]session.Op, len(multis))
	for i, multi := range multis {
		// A single operation is sent as it is, because a znode of the largest size would not fit into a multi.
		requests[i] = multi[0]
		if len(multi) > 1 {
			requests[i] = session.Multi(multi...)
		}
	}
	return multis, zk.Do(ctx, currentSession, requests...)
}

// creator collects znodes, and creates them some megabytes at a time.
type creator struct {
	zk      *session.Client
	pending []Node
	bytes   int
}

// add creates nodes now, or at a later call.
func (c *creator) add(ctx context.Context, nodes ...Node) error {
	const (
		nodeBytes  = 256 // an estimate of a node's size without its data
		flushBytes = 16 * multiBytes
	)
	for _, n := range nodes {
		c.pending = append(c.pending, n)
		c.bytes += nodeBytes + len(n.Data)
	}
	if c.bytes < flushBytes {
		return nil
	}
	return c.flush(ctx)
}

func (c *creator) flush(ctx context.Context) error {
	nodes := c.pending
	c.pending = nil
	c.bytes = 0
	return createAll(ctx, c.zk, nodes)
}

// putAll creates nodes, or replaces their data.
func putAll(ctx context.Context, zk *session.Client, nodes []Node) error {
	const nodesPerStep = 5000
	for some := range progress.Chunks(ctx, "writing znodes", nodes, nodesPerStep) {
		if err := putAtOnce(ctx, zk, some); err != nil {
			return err
		}
	}
	return nil
}

// putAtOnce tries to create all nodes, and then writes the data of those that existed already.
func putAtOnce(ctx context.Context, zk *session.Client, nodes []Node) error {
	ops := make([]session.Op, len(nodes))
	for i, n := range nodes {
		ops[i] = session.Create(n.Path, n.Data, session.Persistent)
	}
	var again []session.Op
	var paths []string
	for i, r := range zk.Do(ctx, currentSession, ops...) {
		n := nodes[i]
		switch {
		case errors.Is(r.Err, session.ErrNodeExists):
			if n.Data != nil { // a node without data is only a parent, and stays as it is
				again = append(again, session.Set(n.Path, n.Data, session.AnyVersion))
				paths = append(paths, n.Path)
			}
		case r.Err != nil:
			return fmt.Errorf("create the znode %s: %w", n.Path, r.Err)
		}
	}
	for i, r := range zk.Do(ctx, currentSession, again...) {
		if r.Err != nil {
			return fmt.Errorf("write the znode %s: %w", paths[i], r.Err)
		}
	}
	return nil
}
