package session

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ReadsPerRequest is how many nodes one request of GetAll reads. The nodes that brokers read in great numbers have a few
// hundred bytes each, so the response stays below a megabyte.
const ReadsPerRequest = 200

// GetAll reads the data of many nodes. The results are in the order of paths. The client allows only a few requests in flight,
// so GetAll puts many reads into one request. That is much faster than a Get for each node. The reads fail with
// ErrExpired if the given session ends. Session 0 means the current one.
func (c *Client) GetAll(ctx context.Context, session ID, paths []string) []Result {
	return c.GetInBatches(ctx, session, paths, ReadsPerRequest)
}

// GetInBatches is GetAll for nodes that may be large. One request reads at most perRequest of them.
func (c *Client) GetInBatches(ctx context.Context, session ID, paths []string, perRequest int) []Result {
	return c.readAll(ctx, session, reads(zkproto.OpGetData, paths), perRequest)
}

// ChildrenOfAll is like GetAll, but lists the children of the nodes. Its results have no Stat.
func (c *Client) ChildrenOfAll(ctx context.Context, session ID, paths []string) []Result {
	return c.readAll(ctx, session, reads(zkproto.OpGetChildren, paths), ReadsPerRequest)
}

// readAll packs the reads into ZooKeeper's multiRead requests, at most perRequest in each. Each read has its own result.
func (c *Client) readAll(ctx context.Context, session ID, all []Op, perRequest int) []Result {
	if c.readsSingly.Load() || len(all) < 2 {
		return c.Do(ctx, session, all...)
	}
	var ops []Op
	for rest := all; len(rest) > 0; {
		n := readsInRequest(rest, perRequest)
		ops = append(ops, Op{kind: zkproto.OpMultiRead, multi: rest[:n]})
		rest = rest[n:]
	}
	results := make([]Result, 0, len(all))
	for i, r := range c.Do(ctx, session, ops...) {
		part := ops[i].multi
		ended := errors.Is(r.Err, ErrExpired) || errors.Is(r.Err, ErrStopped) || ctx.Err() != nil
		switch {
		case r.Err == nil:
			results = append(results, r.Multi...)
		case ended: // another attempt would fail too, so each read gets the error
			for range part {
				results = append(results, Result{Err: r.Err, Resent: r.Resent})
			}
		default:
			// The whole request has failed, for example because its response would be too large. Do its reads one by one.
			if errors.Is(r.Err, zkproto.ErrUnimplemented) { // ZooKeeper before 3.6
				c.readsSingly.Store(true)
			}
			results = append(results, c.Do(ctx, session, part...)...)
		}
	}
	return results
}

// readsInRequest returns how many of the reads the next request has. It is at least one. Long paths
// must not make the request so large that the server closes the connection.
func readsInRequest(all []Op, most int) int {
	size := 0
	for i := range all {
		size += len(all[i].path)
		if i > 0 && (i >= most || size > maxGroupBytes) {
			return i
		}
	}
	return len(all)
}

func reads(kind zkproto.Op, paths []string) []Op {
	ops := make([]Op, len(paths))
	for i, path := range paths {
		ops[i] = Op{kind: kind, path: path}
	}
	return ops
}
