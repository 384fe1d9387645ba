package backup

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file reads the tree of a cluster's znodes without holding all of it in memory.
//
//   - A branch is a znode of the third level with all znodes below it, such as a topic with its partitions.
//   - A part is a group of whole branches that are in memory at the same time.

const (
	// trunkLevels is the depth of the trunk, which has few znodes and is read at the beginning.
	trunkLevels = 2
	// branchesPerRead is the number of branches whose topmost znodes are read at once. They are then divided into parts.
	branchesPerRead = 1000
	// partBytes limits a part by the data in the topmost znodes of its branches. That data shows how large the rest of a branch is:
	// a topic's znode has about 15 bytes for each partition.
	partBytes = 128 << 10
)

// treeReader reads the znodes of a cluster in parts. It keeps the trunk, and the paths of the branches.
// Brokers may run meanwhile. A topic that they delete or replace during the read is left out.
type treeReader struct {
	reader
	trunk    []Node   // sorted
	branches []string // sorted
	// dropsDeleting leaves out the topics that somebody has asked to delete.
	dropsDeleting bool
}

func openTree(ctx context.Context, zk *session.Client, root string) (*treeReader, error) {
	t := &treeReader{reader: newReader(zk, root)}
	nextPaths := topLevelPaths // the paths of the level below what has been read
	for range trunkLevels {
		level, err := t.get(ctx, nextPaths)
		if err != nil {
			return nil, err
		}
		t.trunk = append(t.trunk, level...)
		nextPaths, err = t.children(ctx, level)
		if err != nil {
			return nil, err
		}
	}
	t.branches = nextPaths
	slices.SortFunc(t.trunk, compareNodes)
	slices.Sort(t.branches)
	return t, nil
}

// eachPart reads the parts, and passes each to the function use. A part includes the configurations of its topics, and has parents
// before their children. last is the path of its last branch. verb, such as "reading", names the work in reports of progress.
func (t *treeReader) eachPart(ctx context.Context, verb string, use func(part []Node, last string) error) error {
	paths := slices.DeleteFunc(slices.Clone(t.branches), t.isConfigToSkip)
	for some := range progress.Chunks(ctx, verb+" topics, ACLs and other entries", paths, branchesPerRead) {
		found, err := t.get(ctx, some)
		if err != nil {
			return err
		}
		for branches := range batches(found, partBytes, func(n Node) int { return len(n.Data) }) {
			part, err := t.readPart(ctx, branches)
			if err != nil {
				return err
			}
			if err := use(part, branches[len(branches)-1].Path); err != nil {
				return err
			}
		}
	}
	return nil
}

// isConfigToSkip reports whether a branch is a topic's configuration that must not be read on its own. Either it is read
// together with its topic, or it is left out because the topic is being deleted.
func (t *treeReader) isConfigToSkip(path string) bool {
	name, belongsToTopic := owningTopic(path) // a topic has two branches: its own znode, and its configuration
	isConfig := belongsToTopic && path != zkmeta.TopicPath(name)
	if !isConfig {
		return false
	}
	if t.hasBranch(zkmeta.TopicPath(name)) {
		return true
	}
	return t.dropsDeleting && t.hasBranch(zkmeta.DeleteTopicPath(name))
}

func (t *treeReader) hasBranch(path string) bool {
	_, found := slices.BinarySearch(t.branches, path)
	return found
}

// readPart reads the descendants of some branches, and the configurations of the topics among them. It leaves out the
// topics that are gone.
//
// ZooKeeper has no snapshots, so brokers can change some znodes while others are read. To get a usable state, the reader reads
// each topic in this order:
//
//  1. The topic with its partitions.
//  2. Its configuration. Brokers write that before they create the topic, so it exists by now.
//  3. The request to delete the topic, if dropsDeleting is set.
//  4. The topic's znode again. If the topic was deleted or replaced meanwhile, some partitions could be missing, so it is left out.
func (t *treeReader) readPart(ctx context.Context, branches []Node) ([]Node, error) {
	part, err := t.withDescendants(ctx, branches)
	if err != nil {
		return nil, err
	}
	topics := map[string]Node{}
	for _, n := range branches {
		if name, ok := parseTopicPath(n.Path); ok {
			topics[name] = n
		}
	}
	configs, err := t.get(ctx, pathsOf(topics, func(name string) string { return zkmeta.TopicConfig(name).Path() }))
	if err != nil {
		return nil, err
	}
	configs, err = t.withDescendants(ctx, configs)
	if err != nil {
		return nil, err
	}
	gone, err := t.goneTopics(ctx, topics)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(append(part, configs...), func(n Node) bool {
		name, ok := owningTopic(n.Path)
		return ok && gone[name]
	}), nil
}

// goneTopics returns those of the topics that were deleted, or deleted and created again, since they were read. With
// dropsDeleting, a topic also counts as gone if there is a request to delete it.
func (t *treeReader) goneTopics(ctx context.Context, topics map[string]Node) (map[string]bool, error) {
	var requests []Node
	if t.dropsDeleting {
		// Read the requests before the topics. The controller removes a topic first and then its request, so in this order
		// a deletion shows in at least one of the two reads.
		var err error
		requests, err = t.get(ctx, pathsOf(topics, zkmeta.DeleteTopicPath))
		if err != nil {
			return nil, err
		}
	}
	again, err := t.get(ctx, pathsOf(topics, zkmeta.TopicPath))
	if err != nil {
		return nil, err
	}
	gone := map[string]bool{}
	for name, before := range topics {
		now := find(again, before.Path)
		replaced := now != nil && now.Stat.Czxid != before.Stat.Czxid // Czxid is the transaction that created the znode
		deleting := find(requests, zkmeta.DeleteTopicPath(name)) != nil
		gone[name] = now == nil || replaced || deleting
	}
	return gone, nil
}

// pathsOf returns a path for each topic, sorted.
func pathsOf(topics map[string]Node, path func(topic string) string) []string {
	paths := make([]string, 0, len(topics))
	for name := range topics {
		paths = append(paths, path(name))
	}
	slices.Sort(paths)
	return paths
}
