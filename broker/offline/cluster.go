package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// WithCluster connects to the ZooKeeper that a broker's settings name, and calls use. The broker may be running, be stopped, or never
// have run. Like the broker at its start, WithCluster refuses a ZooKeeper whose cluster id differs from that in the log directories.
func WithCluster(ctx context.Context, settings *config.Settings, logger *slog.Logger, use func(*zkmeta.Client) error) (err error) {
	a, err := openAccess(ctx, settings, storeMayBeNew, logger, nil)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return err
	}
	zk := zkmeta.New(a.session)
	if err := zk.Cluster.CheckAccess(ctx); err != nil { // fails if the znodes belong to another ZooKeeper user
		return err
	}
	const createIfMissing = false
	id, err := zk.Cluster.ID(ctx, createIfMissing) // "" if there is no cluster yet
	if err != nil {
		return err
	}
	for _, dir := range settings.Broker().Storage.Dirs {
		meta, err := storage.ReadMeta(vfs.OS(), dir)
		if err != nil {
			return err
		}
		if meta.ClusterID != "" && meta.ClusterID != id {
			return fmt.Errorf("the log directories belong to cluster %s, but the cluster in %s is %s: "+
				"correct zookeeper.connect, or if its data is lost, see gracchus restore --help",
				meta.ClusterID, a.place, cmp.Or(id, "missing"))
		}
	}
	return use(zk)
}
