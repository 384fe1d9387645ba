package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// CheckCluster returns an error if the log directories (dirs) or the existing data in ZooKeeper belong to another cluster than the
// backup. There is one exception. After ZooKeeper has lost its data, a broker with empty log directories may have created a new
// cluster in it. That cluster may be replaced if it has no topics, and dirs belong to the backup's cluster.
func (s Summary) CheckCluster(existing *Existing, dirs []storage.InspectedDir) error {
	hasDirOfBackupCluster := false
	for _, d := range dirs {
		if d.ClusterID != "" && d.ClusterID != s.Cluster {
			return fmt.Errorf("the log directories belong to cluster %s, and the backup to cluster %s", d.ClusterID, s.Cluster)
		}
		if d.ClusterID != "" {
			hasDirOfBackupCluster = true
		}
	}
	otherCluster := !existing.Empty && existing.Cluster != "" && existing.Cluster != s.Cluster
	if !otherCluster {
		return nil
	}
	if hasDirOfBackupCluster && existing.Topics == 0 {
		return nil
	}
	return fmt.Errorf("this ZooKeeper has cluster %s, and the backup belongs to cluster %s: check the file and zookeeper.connect; "+
		"to restore the backup beside that cluster, add another path to zookeeper.connect", existing.Cluster, s.Cluster)
}

// Restore replaces the existing cluster in ZooKeeper with the content of a backup. dirs are the log directories that the caller can see.
func Restore(ctx context.Context, zk *session.Client, backup *Snapshot, existing *Existing, dirs ...storage.InspectedDir) error {
	// The controller and all partitions continue with one epoch, which is above all known epochs. That includes the epochs of
	// earlier restores, even of an interrupted one.
	epoch, err := nextEpoch(max(backup.highestEpoch, existing.highestEpoch, highestLogEpoch(dirs), existing.marker.Epoch))
	if err != nil {
		return err
	}
	now := time.Now()
	rewriter, err := newNodeRewriter(epoch, now, backup, existing)
	if err != nil {
		return err
	}
	oldTree, err := openStopped(ctx, zk) // fails if a broker runs; one may have started since existing was read
	if err != nil {
		return err
	}
	if err := existing.checkSame(oldTree); err != nil {
		return err
	}
	newMarker := restoreMarker{Source: fromFile, Cluster: backup.Cluster, Epoch: epoch}
	if err := newMarker.begin(ctx, zk); err != nil {
		return err
	}
	if err := deleteTree(ctx, oldTree); err != nil {
		return err
	}
	if err := rewriter.create(ctx, zk, backup, now); err != nil {
		return err
	}
	// The version of this znode in the backup is the number of broker ids that had been generated.
	if counter := find(backup.idCounters, zkmeta.BrokerSequencePath); counter != nil && counter.Stat.Version > 0 {
		if err := skipBrokerIDs(ctx, zk, counter.Stat.Version); err != nil {
			return err
		}
	}
	if err := zkmeta.New(zk).Cluster.EnsurePaths(ctx); err != nil {
		return err
	}
	return newMarker.finish(ctx, zk)
}

// deleteTree deletes the znodes of a cluster, except for the marker. It reads and deletes the deeper znodes in parts, to bound the
// memory, and the trunk last.
func deleteTree(ctx context.Context, tree *treeReader) error {
	err := tree.eachPart(ctx, "deleting", func(part []Node, _ string) error { return removeAll(ctx, tree.zk, part) })
	if err != nil {
		return err
	}
	return removeAll(ctx, tree.zk, tree.trunk)
}

// skipBrokerIDs makes sure that no new broker gets the id of another one. generatedCount is how many ids were generated, as far as
// anybody knows.
func skipBrokerIDs(ctx context.Context, zk *session.Client, generatedCount int32) error {
	const margin = 100       // for ids that were generated after the count was recorded
	const maxCount = 100_000 // a limit in case the data is damaged
	// The generated id is the version of a znode, so each write skips one id.
	skipOne := session.Set(zkmeta.BrokerSequencePath, []byte{}, session.AnyVersion)
	ops := slices.Repeat([]session.Op{skipOne}, int(min(generatedCount, maxCount))+margin)
	for _, r := range zk.Do(ctx, currentSession, ops...) {
		if r.Err != nil {
			return fmt.Errorf("continue the generated broker ids: %w", r.Err)
		}
	}
	return nil
}
