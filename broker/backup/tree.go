package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Node is a znode.
type Node struct {
	Path string
	Data []byte // nil and empty data are different
	Stat session.Stat
}

// top are the znodes of a cluster that have no parent. Others in the same place, such as
// /zookeeper, belong to other programs.
var top = []string{
	"/admin", "/brokers", "/cluster", "/config", "/consumers", zkmeta.ControllerPath, zkmeta.ControllerEpochPath, "/delegation_token",
	zkmeta.FeaturePath, "/isr_change_notification", "/kafka-acl", "/kafka-acl-changes", "/kafka-acl-extended", "/kafka-acl-extended-changes",
	zkmeta.ProducerIDBlockPath, "/log_dir_event_notification", "/migration", review.Path, zkmeta.RemoteDeletionsPath,
}

// Tree reads the znodes of a cluster, sorted by path. root is the path under which they are, "" for
// the root of ZooKeeper.
//
// ZooKeeper has no snapshots, so brokers can change some znodes while others are read. Tree reads in
// an order that yields a usable state: a topic before its configuration, which is written first, and
// deletions after the topics.
func Tree(ctx context.Context, zk *session.Client, root string) ([]Node, error) {
	var all []Node
	later := []string{"/config", "/admin"}
	for _, begin := range [][]string{slices.DeleteFunc(slices.Clone(top), func(p string) bool { return slices.Contains(later, p) }), later[:1], later[1:]} {
		for level := begin; len(level) > 0; {
			found, below, err := readLevel(ctx, zk, root, level)
			if err != nil {
				return nil, err
			}
			all, level = append(all, found...), below
		}
	}
	all, err := withoutDeleted(ctx, zk, root, all)
	slices.SortFunc(all, func(a, b Node) int { return cmp.Compare(a.Path, b.Path) })
	return all, err
}

// readLevel reads nodes and lists their children. It leaves out those that are gone.
func readLevel(ctx context.Context, zk *session.Client, root string, paths []string) (found []Node, below []string, err error) {
	ops := make([]session.Op, 0, 2*len(paths))
	for _, path := range paths {
		ops = append(ops, session.Get(root+path, nil), session.Children(root+path, nil))
	}
	results := zk.Do(ctx, 0, ops...)
	for i, path := range paths {
		data, children := results[2*i], results[2*i+1]
		for _, r := range []session.Result{data, children} {
			if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
				return nil, nil, fmt.Errorf("read the znode %s: %w", path, r.Err)
			}
		}
		if data.Err != nil {
			continue
		}
		found = append(found, Node{Path: path, Data: data.Data, Stat: data.Stat})
		for _, name := range children.Children {
			below = append(below, path+"/"+name)
		}
	}
	return found, below, nil
}

// withoutDeleted removes topics that were deleted, or deleted and created again, while the tree was
// read: some of their partitions may be missing.
func withoutDeleted(ctx context.Context, zk *session.Client, root string, all []Node) ([]Node, error) {
	var ops []session.Op
	var topics []Node
	for _, n := range all {
		if name, ok := topicOf(n.Path); ok && n.Path == zkmeta.TopicPath(name) {
			topics = append(topics, n)
			ops = append(ops, session.Exists(root+n.Path, nil))
		}
	}
	gone := map[string]bool{}
	for i, r := range zk.Do(ctx, 0, ops...) {
		switch {
		case errors.Is(r.Err, session.ErrNoNode), r.Err == nil && r.Stat.Czxid != topics[i].Stat.Czxid:
			name, _ := topicOf(topics[i].Path)
			gone[name] = true
		case r.Err != nil:
			return nil, fmt.Errorf("read the znode %s: %w", topics[i].Path, r.Err)
		}
	}
	return withoutTopics(all, gone), nil
}

// withoutTopics removes the nodes and configurations of topics.
func withoutTopics(all []Node, topics map[string]bool) []Node {
	if len(topics) == 0 {
		return all
	}
	return slices.DeleteFunc(all, func(n Node) bool {
		name, ok := topicOf(n.Path)
		return ok && topics[name]
	})
}

// topicOf returns the topic to which a node below /brokers/topics or /config/topics belongs.
func topicOf(path string) (string, bool) {
	for _, parent := range []string{zkmeta.TopicsPath, zkmeta.EntityTypePath(zkmeta.TopicEntities)} {
		if below, ok := strings.CutPrefix(path, parent+"/"); ok {
			name, _, _ := strings.Cut(below, "/")
			return name, true
		}
	}
	return "", false
}
