package zkmeta

import (
	"context"
	"errors"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// tree reads and writes znodes of any kind. The parts of a [Client] build on it.
type tree struct {
	zk      *session.Client
	session session.ID // 0 means the session that is current at each call
}

// inSession returns a tree whose operations use only this ZooKeeper session, and never a later one.
func (z tree) inSession(id session.ID) tree { return tree{z.zk, id} }

// doOne does one operation. The caller adds to the error what the operation was for.
func (z tree) doOne(ctx context.Context, op session.Op) (session.Result, error) {
	return z.zk.Do1(ctx, z.session, op)
}

// ensurePath creates a persistent node without data, and its parents, if they are missing.
func (z tree) ensurePath(ctx context.Context, path string) error {
	if err := z.createRecursive(ctx, path, nil); err != nil && !errors.Is(err, session.ErrNodeExists) {
		return err
	}
	return nil
}

// ensurePaths is ensurePath for many nodes. It sends all creations at once, each parent before its children, and ignores the
// errors of nodes that exist.
func (z tree) ensurePaths(ctx context.Context, paths []string) error {
	var ops []session.Op
	seen := map[string]bool{}
	var add func(path string)
	add = func(path string) {
		if path == "/" || seen[path] {
			return
		}
		seen[path] = true
		add(parent(path))
		ops = append(ops, session.Create(path, nil, session.Persistent))
	}
	for _, path := range paths {
		add(path)
	}
	for _, r := range z.zk.Do(ctx, z.session, ops...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNodeExists) {
			return r.Err
		}
	}
	return nil
}

// createRecursive creates a persistent node with data. It creates missing parents without
// data. The error wraps session.ErrNodeExists if the node exists.
func (z tree) createRecursive(ctx context.Context, path string, data []byte) error {
	_, err := z.doCreating(ctx, parent(path), session.Create(path, data, session.Persistent))
	return err
}

func parent(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 1)] }

func pathsBelow(parent string, names []string) []string {
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = parent + "/" + name
	}
	return paths
}

// doCreating does an operation that needs the persistent node at path, such as the creation of a child. If the operation fails
// because a node is missing, it creates path and tries once more.
func (z tree) doCreating(ctx context.Context, path string, op session.Op) (session.Result, error) {
	r, err := z.doOne(ctx, op)
	if !errors.Is(err, session.ErrNoNode) {
		return r, err
	}
	if err := z.ensurePath(ctx, path); err != nil {
		return r, err
	}
	return z.doOne(ctx, op)
}

// children lists the children of path, and sets the watch w on it. For a missing node it returns no children, and sets no watch.
func (z tree) children(ctx context.Context, path string, w *session.Watch) ([]string, error) {
	r, err := z.doOne(ctx, session.Children(path, w))
	if errors.Is(err, session.ErrNoNode) {
		return nil, nil
	}
	return r.Children, err
}

// getOrWatch reads a node. ok is false if it is missing. The watch w, which may be nil, fires at the node's next change or at its
// creation. ZooKeeper's Get sets no watch on a missing node, so in that case a second operation, Exists, sets it.
func (z tree) getOrWatch(ctx context.Context, path string, w *session.Watch) (r session.Result, ok bool, err error) {
	for {
		r, err = z.doOne(ctx, session.Get(path, w))
		if err == nil {
			return r, true, nil
		}
		if !errors.Is(err, session.ErrNoNode) {
			return r, false, err
		}
		if w == nil {
			return session.Result{}, false, nil
		}
		_, err = z.doOne(ctx, session.Exists(path, w))
		if errors.Is(err, session.ErrNoNode) {
			return session.Result{}, false, nil
		}
		if err != nil {
			return session.Result{}, false, err
		}
	}
}

// getAll reads many nodes, and sets the watch w on each. Results are in the order of paths. With a nil w, the read is faster.
func (z tree) getAll(ctx context.Context, paths []string, w *session.Watch) []session.Result {
	switch {
	case len(paths) == 0:
		return nil
	case w == nil:
		return z.zk.GetAll(ctx, z.session, paths)
	}
	ops := make([]session.Op, len(paths))
	for i, path := range paths {
		ops[i] = session.Get(path, w)
	}
	return z.zk.Do(ctx, z.session, ops...)
}

func (z tree) childPaths(ctx context.Context, parents []string) ([]string, error) {
	ops := make([]session.Op, len(parents))
	for i, path := range parents {
		ops[i] = session.Children(path, nil)
	}
	var paths []string
	for i, r := range z.zk.Do(ctx, z.session, ops...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return nil, r.Err
		}
		paths = append(paths, pathsBelow(parents[i], r.Children)...)
	}
	return paths, nil
}
