package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ErrNoCluster is returned if ZooKeeper has no cluster in this place.
var ErrNoCluster = errors.New("there is no cluster")

// Take reads the state of a cluster. See Tree for root.
func Take(ctx context.Context, zk *session.Client, root string) (*Snapshot, error) {
	all, err := Tree(ctx, zk, root)
	if err != nil {
		return nil, err
	}
	id := find(all, zkmeta.ClusterIDPath)
	if id == nil {
		return nil, ErrNoCluster
	}
	if _, restoring := parseMarker(id.Data); restoring {
		return nil, errUnfinished
	}
	s := &Snapshot{Created: time.Now(), Program: release.Version(), Nodes: lasting(all)}
	if s.Cluster, err = zkmeta.DecodeClusterID(id.Data); err != nil {
		return nil, err
	}
	s.Owner, err = owner(ctx, zk, root)
	return s, err
}

// lasting returns the nodes that mean something after all brokers have stopped. It leaves out what
// belongs to sessions, notifications and requests of tools, the takeover by a KRaft controller, the
// review of an earlier restore, and topics that are being deleted.
func lasting(all []Node) []Node {
	const requests = zkmeta.DeleteTopicsPath + "/"
	deleting := map[string]bool{}
	for _, n := range all {
		if topic, ok := strings.CutPrefix(n.Path, requests); ok {
			deleting[topic] = true
		}
	}
	return slices.DeleteFunc(withoutTopics(slices.Clone(all), deleting), func(n Node) bool {
		if n.Stat.EphemeralOwner != 0 || n.Path == zkmeta.ControllerPath || n.Path == "/migration" || n.Path == review.Path || n.Path == zkmeta.RemoteDeletionsPath {
			return true
		}
		return slices.ContainsFunc([]string{
			zkmeta.DeleteTopicsPath, "/admin", zkmeta.ConfigChangesPath, zkmeta.ISRChangesPath, zkmeta.LogDirEventsPath,
			"/kafka-acl-changes", "/kafka-acl-extended-changes", "/delegation_token/token_changes", review.Path, zkmeta.RemoteDeletionsPath,
		}, func(parent string) bool {
			return strings.HasPrefix(n.Path, parent+"/") && n.Path != zkmeta.DeleteTopicsPath
		})
	})
}

// owner returns the only user who may change the cluster's nodes, or "".
func owner(ctx context.Context, zk *session.Client, root string) (string, error) {
	r, err := zk.Do1(ctx, 0, session.GetACL(root+zkmeta.TopicsPath))
	if errors.Is(err, session.ErrNoNode) || errors.Is(err, session.ErrNoAuth) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the ACL of %s: %w", zkmeta.TopicsPath, err)
	}
	for _, a := range r.ACL {
		if a.Perms&zkproto.PermWrite != 0 {
			if a.Scheme == "world" {
				return "", nil
			}
			return a.Scheme + ":" + a.ID, nil
		}
	}
	return "", nil
}

// find returns the node at a path, or nil. all is sorted.
func find(all []Node, path string) *Node {
	at, found := slices.BinarySearchFunc(all, path, func(n Node, path string) int { return strings.Compare(n.Path, path) })
	if !found {
		return nil
	}
	return &all[at]
}

// Topics returns the number of topics.
func (s *Snapshot) Topics() int { return countTopics(s.Nodes) }

func countTopics(all []Node) (n int) {
	for i := range all {
		if name, ok := topicOf(all[i].Path); ok && all[i].Path == zkmeta.TopicPath(name) {
			n++
		}
	}
	return n
}
