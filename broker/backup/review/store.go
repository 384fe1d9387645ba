package review

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// currentSession lets a request to ZooKeeper run in whichever session is current.
const currentSession session.ID = 0

// Read reads the review of a cluster.
func Read(ctx context.Context, zk *session.Client) (*State, error) {
	return readChanged(ctx, zk, nil, nil)
}

// readChanged reads the review. known is the result of an earlier read, and is returned if nothing has changed since. w is set
// as a watch, which fires at the next change. known and w may be nil.
func readChanged(ctx context.Context, zk *session.Client, known *State, w *session.Watch) (*State, error) {
	stored, err := readZnodes(ctx, zk, known, w)
	if err != nil {
		return nil, err
	}
	// The operator may give topics and queues their lost settings again. That does not write Path, so always read which have settings.
	hasSettings, err := readSettingsPresence(ctx, zk, stored.Topics, w)
	if err != nil {
		return nil, err
	}
	sameZnodes := stored == known
	if sameZnodes && hasSettings.equal(known.hasSettings) {
		return known, nil
	}
	s := *stored // a copy, because stored may point to the caller's State (known), which must not change
	s.hasSettings = hasSettings
	s.problems = sync.OnceValue(func() []diagnose.Problem { return diagnose.Restore(s.Pending()) })
	return &s, nil
}

// readZnodes returns known if the znodes of the review have not changed, and reads them otherwise.
func readZnodes(ctx context.Context, zk *session.Client, known *State, w *session.Watch) (*State, error) {
	root, err := zk.Do1(ctx, currentSession, session.Get(Path, w))
	s := &State{}
	switch {
	case errors.Is(err, session.ErrNoNode):
		return s, nil
	case err != nil:
		return nil, fmt.Errorf("read the znode %s: %w", Path, err)
	case known != nil && known.stats[Path].Mzxid == root.Stat.Mzxid: // nobody has written Path since known was read
		return known, nil
	}
	if err := s.Add(Path, root.Data, root.Stat); err != nil {
		return nil, err
	}
	var paths []string
	var ops []session.Op
	for _, parent := range []string{TopicsPath, ReportsPath, BrokersPath} {
		listed, err := zk.Do1(ctx, currentSession, session.Children(parent, nil))
		if err != nil {
			return nil, fmt.Errorf("list the znode %s: %w", parent, err)
		}
		for _, name := range listed.Children {
			paths = append(paths, parent+"/"+name)
			ops = append(ops, session.Get(parent+"/"+name, nil))
		}
	}
	for i, r := range zk.Do(ctx, currentSession, ops...) {
		if errors.Is(r.Err, session.ErrNoNode) { // deleted since it was listed
			continue
		}
		if r.Err != nil {
			return nil, fmt.Errorf("read the znode %s: %w", paths[i], r.Err)
		}
		if err := s.Add(paths[i], r.Data, r.Stat); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// update reads the review, and runs the operations that plan returns for it. It starts over if another client has changed one
// of the affected znodes meanwhile. If the cluster has no review, update writes nothing. It still calls plan, which can
// return an error for that case.
func update(ctx context.Context, zk *session.Client, plan func(*State) ([]session.Op, error)) error {
	for {
		s, err := Read(ctx, zk)
		if err != nil {
			return err
		}
		ops, err := plan(s)
		if err != nil {
			return err
		}
		if !s.Exists() {
			return nil
		}
		// Writing Path notifies the brokers. Do so even without other operations, because an earlier attempt may have
		// ended before this write.
		ops = append(ops, session.Set(Path, Encode(s.Root), session.AnyVersion))
		conflict := false
		for _, r := range zk.Do(ctx, currentSession, ops...) {
			if errors.Is(r.Err, session.ErrBadVersion) || errors.Is(r.Err, session.ErrNodeExists) || errors.Is(r.Err, session.ErrNoNode) {
				conflict = true
			} else if r.Err != nil {
				return fmt.Errorf("write below the znode %s: %w", Path, r.Err)
			}
		}
		if !conflict {
			return nil
		}
	}
}

// put returns the operation that writes a znode. The operation fails if the znode has changed since s was read.
func (s *State) put(path string, data []byte) session.Op {
	if stat, exists := s.stats[path]; exists {
		return session.Set(path, data, stat.Version)
	}
	return session.Create(path, data, session.Persistent)
}

// putReport returns the operation that stores a report, or removes it if it is empty. It returns none if nothing would change.
func (s *State) putReport(topic string, broker int32, r Report) []session.Op {
	path := ReportPath(topic, broker)
	old, exists := s.Reports[topic][broker]
	switch {
	case r.IsEmpty() && exists:
		return []session.Op{session.Delete(path, s.stats[path].Version)}
	case r.IsEmpty():
		return nil
	case slices.Equal(Encode(old), Encode(r)): // it is stored already
		return nil
	}
	return []session.Op{s.put(path, Encode(r))}
}
