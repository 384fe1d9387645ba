package session

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// readsPerRequest is how many nodes one request reads. Those that brokers read in great numbers have some hundred
// bytes, and a response may have a megabyte.
const readsPerRequest = 200

// GetAll reads the data of many nodes. The results are in the order of paths. As the number of requests that
// ZooKeeper has not responded to is limited, this is much faster than a Get for each node. See Do for session and ctx.
func (c *Client) GetAll(ctx context.Context, session ID, paths []string) []Result {
	if c.readsSingly.Load() || len(paths) < 2 {
		return c.getEach(ctx, session, paths)
	}
	var ops []Op
	for rest := paths; len(rest) > 0; {
		n := readsInRequest(rest)
		ops, rest = append(ops, multiRead(rest[:n])), rest[n:]
	}
	results := make([]Result, 0, len(paths))
	for i, r := range c.Do(ctx, session, ops...) {
		part := paths[len(results):][:len(ops[i].multi)]
		ended := errors.Is(r.Err, ErrExpired) || errors.Is(r.Err, ErrStopped) || ctx.Err() != nil
		switch {
		case r.Err == nil:
			results = append(results, r.Multi...)
		case ended:
			for range part {
				results = append(results, Result{Err: r.Err, Resent: r.Resent})
			}
		default: // the server refuses so large a response, for example, or a path is wrong
			if errors.Is(r.Err, zkproto.ErrUnimplemented) { // ZooKeeper before 3.6
				c.readsSingly.Store(true)
			}
			results = append(results, c.getEach(ctx, session, part)...)
		}
	}
	return results
}

// readsInRequest returns how many of paths the next request reads. It is at least one. Long paths
// must not make the request so large that the server closes the connection.
func readsInRequest(paths []string) int {
	size := 0
	for i, path := range paths {
		if size += len(path); i == readsPerRequest || i > 0 && size > maxGroupBytes {
			return i
		}
	}
	return len(paths)
}

func (c *Client) getEach(ctx context.Context, session ID, paths []string) []Result {
	if len(paths) == 0 {
		return nil
	}
	return c.Do(ctx, session, gets(paths)...)
}

func gets(paths []string) []Op {
	ops := make([]Op, len(paths))
	for i, path := range paths {
		ops[i] = Get(path, nil)
	}
	return ops
}

// multiRead reads the data of several nodes with one request. Each node has its own result.
func multiRead(paths []string) Op { return Op{kind: zkproto.OpMultiRead, multi: gets(paths)} }
