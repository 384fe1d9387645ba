package offline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// currentSession is the session id that lets requests run in whichever ZooKeeper session the client has now.
const currentSession = 0

// ProtectZnodes gives the znodes of a cluster the ACLs that zookeeper.set.acl=true gives to new ones: only the brokers' ZooKeeper
// user may change them. It returns where the ZooKeeper is, and the number of znodes. Brokers may run.
// It is safe to call it again. It changes nothing and returns an error if the new ACLs would lock out a broker that runs.
func ProtectZnodes(ctx context.Context, settings *config.Settings, logger *slog.Logger) (place string, znodes int, err error) {
	if !settings.Broker().ZooKeeper.SetACL {
		return "", 0, errors.New("the settings need zookeeper.set.acl=true, and a ZooKeeper that others can reach; " +
			"restart all brokers with that first")
	}
	// root is the cluster's chroot, or "". Each request puts it before its path.
	conn, root, err := openWithoutChroot(ctx, settings, logger)
	defer func() { err = errors.Join(err, conn.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return "", 0, err
	}
	var paths []string
	err = backup.Walk(ctx, conn.session, root, func(n backup.Node) { paths = append(paths, n.Path) })
	if errors.Is(err, session.ErrNoAuth) {
		err = fmt.Errorf("the znodes belong to another user of ZooKeeper: %w", err)
	}
	if err != nil {
		return "", 0, err
	}
	if len(paths) == 0 {
		return "", 0, fmt.Errorf("there is no cluster in %s", conn.place)
	}
	// Before any change, check the registration of each running broker.
	for _, znode := range paths {
		if path.Dir(znode) != zkmeta.BrokerIDsPath {
			continue
		}
		if err := checkSameOwner(ctx, conn.session, root, znode); err != nil {
			return "", 0, fmt.Errorf("nothing has changed: %w", err)
		}
	}
	znodes, err = setOwnerACLs(ctx, conn.session, root, paths)
	return conn.place, znodes, err
}

// setOwnerACLs protects the chroot root and the znodes below it. It returns how many znodes it has protected.
func setOwnerACLs(ctx context.Context, zk *session.Client, root string, paths []string) (protected int, err error) {
	const znodesPerStep = 5000
	var ops []session.Op
	if root != "" { // without a chroot, the znode / stays as it is, because other applications may use it
		ops = append(ops, session.SetACL(root, zkmeta.OwnerACL("/"))) // OwnerACL takes paths relative to the chroot
	}
	for some := range progress.Chunks(ctx, "protecting znodes", paths, znodesPerStep) {
		for _, znode := range some {
			if !strings.HasPrefix(znode+"/", "/consumers/") { // stays open, because old consumers write there
				ops = append(ops, session.SetACL(root+znode, zkmeta.OwnerACL(znode)))
			}
		}
		for _, r := range zk.Do(ctx, currentSession, ops...) {
			if r.Err == nil {
				protected++
			} else if !errors.Is(r.Err, session.ErrNoNode) { // a znode may have been deleted since it was listed
				return protected, fmt.Errorf("not all znodes are protected; repeat the command: %w", r.Err)
			}
		}
		ops = nil
	}
	return protected, nil
}

// checkSameOwner makes sure that a running broker will not be locked out: its registration must belong to the same
// ZooKeeper user as this session.
func checkSameOwner(ctx context.Context, zk *session.Client, root, registration string) error {
	r, err := zk.Do1(ctx, currentSession, session.GetACL(root+registration))
	if err == nil {
		worldWritable := func(entry session.ACL) bool { return entry.Scheme == "world" && entry.Perms&zkproto.PermWrite != 0 }
		if slices.ContainsFunc(r.ACL, worldWritable) {
			return fmt.Errorf("broker %s runs without zookeeper.set.acl=true, and could be locked out; "+
				"restart it with that setting first", path.Base(registration))
		}
		// Test the ownership by setting the ACL that the znode has already. Only the owner is allowed to do that.
		_, err = zk.Do1(ctx, currentSession, session.SetACL(root+registration, r.ACL))
	}
	if errors.Is(err, session.ErrNoAuth) {
		return fmt.Errorf("broker %s is another user of ZooKeeper than this command, and would be locked out", path.Base(registration))
	}
	if errors.Is(err, session.ErrNoNode) { // the broker has stopped meanwhile
		return nil
	}
	return err
}
