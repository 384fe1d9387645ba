package zkserver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// tree holds the znodes in memory.
//
// The loop owns it, so there are no locks. Changes apply in memory at once. The field dirty has the paths that the next commit
// must write to the store; no client gets the result of a change before that commit. While a multi runs, multiChanges records its
// changes for a rollback.
type tree struct {
	nodes      map[string]*node
	ephemerals map[int64]map[string]struct{} // paths by session id
	containers map[string]struct{}
	dirty      map[string]struct{}
	dirtyBytes int // approximate size of the next commit

	inMulti      bool
	multiChanges []multiChange
	dataBytes    int64 // size of all paths and data, for the monitoring command mntr
}

// multiChange is one change of the running multi. A rollback restores the state of a
// changed node, removes an added one, and adds a removed one again.
type multiChange struct {
	path  string
	node  *node
	state nodeState
	kind  multiChangeKind
}

type multiChangeKind uint8

const (
	nodeChanged multiChangeKind = iota
	nodeAdded
	nodeRemoved
)

func newTree() *tree {
	return &tree{
		nodes:      map[string]*node{},
		ephemerals: map[int64]map[string]struct{}{},
		containers: map[string]struct{}{},
		dirty:      map[string]struct{}{},
	}
}

// createInitialNodes creates the nodes that every ZooKeeper has. As in ZooKeeper, they are
// created before the first transaction: all their fields are 0, and the parents' child
// versions do not count them.
func (t *tree) createInitialNodes() {
	for _, path := range reservedPaths {
		n := &node{nodeState: nodeState{data: []byte{}, acl: &openACL}}
		if path == "/zookeeper/config" {
			n.acl = internACL(zkproto.WorldACL(zkproto.PermRead))
			n.aversion = -1 // the version of the ACL; ZooKeeper reports −1 for this one node
		}
		t.link(path, n)
		t.markDirty(path, n)
	}
}

// get returns a node, or nil. As in ZooKeeper, the empty path is the root.
func (t *tree) get(path string) *node {
	path = cmp.Or(path, "/")
	return t.nodes[path]
}

// descendants counts the nodes below path. Like ZooKeeper, it visits all nodes.
func (t *tree) descendants(path string) (n int) {
	prefix := strings.TrimSuffix(path, "/") + "/"
	for p := range t.nodes {
		if len(p) > len(prefix) && strings.HasPrefix(p, prefix) {
			n++
		}
	}
	return n
}

// storedNodeOverhead estimates the bytes that a stored node takes besides its path and its data.
const storedNodeOverhead = 128

func (t *tree) markDirty(path string, n *node) {
	t.dirty[path] = struct{}{}
	t.dirtyBytes += storedNodeOverhead + len(path) + len(n.data)
}

func (t *tree) change(path string, n *node, f func(*nodeState)) {
	if t.inMulti {
		t.multiChanges = append(t.multiChanges, multiChange{path: path, node: n, state: n.nodeState, kind: nodeChanged})
	}
	t.dataBytes -= int64(len(n.data))
	f(&n.nodeState)
	t.dataBytes += int64(len(n.data))
	t.markDirty(path, n)
}

// add adds a new node. Its parent exists and has no child of that name.
func (t *tree) add(path string, n *node) {
	if t.inMulti {
		t.multiChanges = append(t.multiChanges, multiChange{path: path, node: n, kind: nodeAdded})
	}
	t.link(path, n)
	t.markDirty(path, n)
}

func (t *tree) remove(path string, n *node) {
	if t.inMulti {
		t.multiChanges = append(t.multiChanges, multiChange{path: path, node: n, kind: nodeRemoved})
	}
	t.unlink(path, n)
	t.dirty[path] = struct{}{}
	t.dirtyBytes += storedNodeOverhead + len(path)
}

// link enters a node into its parent and into the tree's maps. Unlike add, it records nothing for a commit or a rollback.
// The node's owner is containerOwner for a container, the session id for an ephemeral node, and otherwise 0.
func (t *tree) link(path string, n *node) {
	t.nodes[path] = n
	t.dataBytes += int64(len(path) + len(n.data))
	if path != "/" {
		parentPath, name, _ := splitPath(path)
		t.nodes[parentPath].addChild(name)
	}
	switch {
	case n.owner == containerOwner:
		t.containers[path] = struct{}{}
	case n.owner != 0:
		if t.ephemerals[n.owner] == nil {
			t.ephemerals[n.owner] = map[string]struct{}{}
		}
		t.ephemerals[n.owner][path] = struct{}{}
	}
}

func (t *tree) unlink(path string, n *node) {
	parentPath, name, _ := splitPath(path)
	t.nodes[parentPath].removeChild(name)
	delete(t.nodes, path)
	t.dataBytes -= int64(len(path) + len(n.data))
	switch {
	case n.owner == containerOwner:
		delete(t.containers, path)
	case n.owner != 0:
		delete(t.ephemerals[n.owner], path)
		if len(t.ephemerals[n.owner]) == 0 {
			delete(t.ephemerals, n.owner)
		}
	}
}

// beginMulti starts recording changes. rollbackMulti undoes the recorded changes, and
// commitMulti keeps them. A rollback leaves their paths in t.dirty. That is harmless: the nodes are stored again, unchanged.
func (t *tree) beginMulti() { t.inMulti = true }

func (t *tree) commitMulti() {
	t.inMulti = false
	t.multiChanges = t.multiChanges[:0]
}

func (t *tree) rollbackMulti() {
	for _, u := range slices.Backward(t.multiChanges) {
		switch u.kind {
		case nodeChanged:
			t.dataBytes += int64(len(u.state.data) - len(u.node.data))
			u.node.nodeState = u.state
		case nodeAdded:
			t.unlink(u.path, u.node)
		case nodeRemoved:
			t.link(u.path, u.node)
		}
	}
	clear(t.multiChanges)
	t.commitMulti()
}

// takeChanges returns the changes that must be stored, and clears them. A change without a value deletes the node.
func (t *tree) takeChanges() (changes []Change) {
	for path := range t.dirty {
		c := Change{Bucket: BucketNodes, Key: path}
		if n := t.nodes[path]; n != nil {
			c.Value = n.encode()
		}
		changes = append(changes, c)
	}
	clear(t.dirty)
	t.dirtyBytes = 0
	return changes
}

func (t *tree) restore(stored map[string]*node) error {
	for _, path := range slices.Sorted(maps.Keys(stored)) { // parents come before their children
		if path != "/" {
			parent, _, ok := splitPath(path)
			if !ok || t.nodes[parent] == nil {
				return fmt.Errorf("stored node %q has no parent", path)
			}
		}
		t.link(path, stored[path])
	}
	for _, path := range reservedPaths {
		if t.nodes[path] == nil {
			return fmt.Errorf("node %q is missing", path)
		}
	}
	return nil
}
