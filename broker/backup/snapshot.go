package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ErrNoCluster is returned if ZooKeeper has no cluster under the given root.
var ErrNoCluster = errors.New("there is no cluster")

// Save reads the znodes of a cluster and streams them to w as a backup. root is the path under which they are, or "" for the
// root of ZooKeeper. After an error, w may have a part of a backup, which no restore accepts.
func Save(ctx context.Context, zk *session.Client, root string, w io.Writer) (Summary, error) {
	t, err := openTree(ctx, zk, root)
	if err != nil {
		return Summary{}, err
	}
	id := find(t.trunk, zkmeta.ClusterIDPath)
	if id == nil {
		return Summary{}, ErrNoCluster
	}
	if _, restoring := parseMarker(id.Data); restoring {
		return Summary{}, errUnfinished
	}
	s := Summary{Created: time.Now(), Program: release.Version()}
	if s.Cluster, err = zkmeta.DecodeClusterID(id.Data); err != nil {
		return s, err
	}
	if s.Owner, err = owner(ctx, zk, root); err != nil {
		return s, err
	}
	t.dropsDeleting = true // leave out the topics that somebody has asked to delete
	err = s.write(w, func(add func(Node) error) error {
		return t.inOrder(ctx, func(n Node) error {
			if !belongsInBackup(n) {
				return nil
			}
			return add(n)
		})
	})
	return s, err
}

// transientParents has the znodes whose descendants a backup leaves out. The descendants are requests, notifications, or the
// review of an earlier restore.
var transientParents = []string{
	"/admin", zkmeta.ConfigChangesPath, zkmeta.ISRChangesPath, zkmeta.LogDirEventsPath,
	"/kafka-acl-changes", "/kafka-acl-extended-changes", "/delegation_token/token_changes", review.Path, zkmeta.RemoteDeletionsPath,
	zkmeta.GenerationsPath, // these describe the log directories, which may be restored from older copies too
}

// belongsInBackup reports whether a node still means something after all brokers have stopped. It leaves out ephemeral
// znodes, the znodes of a migration to KRaft, and the descendants of transientParents.
func belongsInBackup(n Node) bool {
	if n.Stat.EphemeralOwner != 0 {
		return false
	}
	switch n.Path {
	case zkmeta.ControllerPath, "/migration": // a migration to KRaft makes the controller's znode persistent
		return false
	case review.Path, zkmeta.RemoteDeletionsPath, zkmeta.GenerationsPath: // unlike the other transient parents, these are left out too
		return false
	case zkmeta.AdmissionsPath: // only the next controller can use it
		return false
	case zkmeta.DeleteTopicsPath: // this znode is kept although it is below /admin; its children, the requests, are left out
		return true
	}
	return !slices.ContainsFunc(transientParents, func(parent string) bool {
		rest, below := strings.CutPrefix(n.Path, parent)
		return below && strings.HasPrefix(rest, "/")
	})
}

// owner returns the ZooKeeper user who may change the cluster's znodes, as "scheme:id". It takes the first user with the right
// to write from the ACL of /brokers/topics. It returns "" if that user is "world" (everybody), or if the ACL is not available.
func owner(ctx context.Context, zk *session.Client, root string) (string, error) {
	r, err := zk.Do1(ctx, currentSession, session.GetACL(root+zkmeta.TopicsPath))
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
