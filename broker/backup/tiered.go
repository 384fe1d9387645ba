package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// TieredRestore is the part of a restore from a bucket that concerns ZooKeeper. It gives all partitions to one broker.
// The caller creates their logs between Begin and Finish, while no broker can start.
type TieredRestore struct {
	existing  *Existing              // what ZooKeeper had before, with the marker of an interrupted restore
	dirs      []storage.InspectedDir // the log directories of that broker
	newMarker restoreMarker          // the marker of this restore; Begin sets it
}

// TieredTopic is a topic whose records are in a bucket.
type TieredTopic struct {
	Name       string
	ID         protocol.TopicID
	Partitions int32
	Config     map[string]string
	// HighestEpoch and HighestProducerID are the highest ones in the bucket.
	HighestEpoch      int32
	HighestProducerID int64
}

// NewTieredRestore checks that the log directories of a broker fit what is in ZooKeeper.
func NewTieredRestore(e *Existing, dirs []storage.InspectedDir) (*TieredRestore, error) {
	if e.hasInterruptedRestoreOtherThan(fromBucket) {
		return nil, errUnfinished
	}
	for _, d := range dirs {
		if d.ClusterID != "" && d.ClusterID != e.Cluster {
			return nil, fmt.Errorf("the log directory %s belongs to cluster %s, which is not in this ZooKeeper: "+
				"use empty log directories, or first run gracchus restore with a backup or with --from-logs", d.Path, d.ClusterID)
		}
	}
	return &TieredRestore{existing: e, dirs: dirs, newMarker: e.marker}, nil
}

// Unfinished returns the topic ids and the broker of an interrupted restore. This restore must use the same topics and broker.
func (r *TieredRestore) Unfinished() (topics []string, broker int32) {
	return r.existing.marker.Topics, r.existing.marker.Broker
}

// Begin keeps brokers from starting, and writes the topics. It returns the cluster's id, and the leader epoch with which
// the partitions continue.
func (r *TieredRestore) Begin(
	ctx context.Context, zk *session.Client, broker int32, topics []TieredTopic,
) (cluster string, epoch int32, err error) {
	r.newMarker = restoreMarker{Source: fromBucket, Cluster: r.existing.Cluster, Broker: broker}
	if r.newMarker.Cluster == "" {
		r.newMarker.Cluster = zkmeta.NewClusterID()
	}
	// The new epoch must be above all epochs in ZooKeeper, in the logs and in the bucket.
	highest := max(r.existing.highestEpoch, highestLogEpoch(r.dirs))
	for _, t := range topics {
		r.newMarker.Topics = append(r.newMarker.Topics, t.ID.String())
		highest = max(highest, t.HighestEpoch)
	}
	if r.newMarker.Epoch, err = nextEpoch(highest); err != nil {
		return "", 0, err
	}
	nodes, err := r.nodesToWrite(topics)
	if err != nil {
		return "", 0, err
	}
	if err := r.existing.checkUnchanged(ctx, zk); err != nil {
		return "", 0, err
	}
	if err := r.newMarker.begin(ctx, zk); err != nil {
		return "", 0, err
	}
	if err := zkmeta.New(zk).Cluster.EnsurePaths(ctx); err != nil {
		return "", 0, err
	}
	err = putAll(ctx, zk, nodes)
	return r.newMarker.Cluster, r.newMarker.Epoch, err
}

// Finish lets brokers start.
func (r *TieredRestore) Finish(ctx context.Context, zk *session.Client) error {
	return r.newMarker.finish(ctx, zk)
}

// nodesToWrite returns the znodes of the topics, parents first. Each partition gets the one broker as its replica, and no leader yet.
// That broker is in the ISR, so that it can be elected; no other broker can have more records.
func (r *TieredRestore) nodesToWrite(topics []TieredTopic) ([]Node, error) {
	epoch, replicas := r.newMarker.Epoch, []int32{r.newMarker.Broker}
	state, err := zkmeta.PartitionState{Leader: zkmeta.NoLeader, LeaderEpoch: epoch, ControllerEpoch: epoch, ISR: replicas}.Encode()
	if err != nil {
		return nil, err
	}
	nodes := []Node{{Path: zkmeta.ControllerEpochPath, Data: zkmeta.EncodeControllerEpoch(epoch)}}
	var highestProducerID int64
	for _, t := range topics {
		highestProducerID = max(highestProducerID, t.HighestProducerID)
		config, err := zkmeta.EncodeConfig(t.Config)
		if err != nil {
			return nil, err
		}
		assignment, err := zkmeta.NewTopicAssignment(t.ID, slices.Repeat([][]int32{replicas}, int(t.Partitions))).Encode()
		if err != nil {
			return nil, fmt.Errorf("topic %s: %w", t.Name, err)
		}
		nodes = append(nodes, Node{Path: zkmeta.TopicConfig(t.Name).Path(), Data: config},
			Node{Path: zkmeta.TopicPath(t.Name), Data: assignment}, Node{Path: zkmeta.TopicPartitionsPath(t.Name)})
		for number := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Name, Partition: number}
			nodes = append(nodes, Node{Path: zkmeta.PartitionPath(tp)}, Node{Path: zkmeta.PartitionStatePath(tp), Data: state})
		}
	}
	ids, err := nextProducerIDs(time.Now(), highestProducerID, r.existing.nodes)
	return append(nodes, Node{Path: zkmeta.ProducerIDBlockPath, Data: ids}), err
}
