package zookeeper

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/config"
)

// Identity names a broker and its cluster.
type Identity struct {
	BrokerID  int32
	ClusterID string
}

// Identify determines the cluster id and the broker id from the settings, ZooKeeper and the log directories.
func (c *Connection) Identify(ctx context.Context, cfg *config.Broker) (id Identity, err error) {
	if err := c.client.Cluster.EnsurePaths(ctx); err != nil {
		return id, err
	}
	meta := c.cfg.Dirs.Directories.Meta()
	// Without a cluster id, ZooKeeper has a new cluster, or not the one of these directories. Only
	// a new cluster gets an id.
	if id.ClusterID, err = c.client.Cluster.ID(ctx, meta.ClusterID == ""); err != nil {
		return id, err
	}
	if id.ClusterID == "" {
		return id, fmt.Errorf("the log directories belong to cluster %s, but this ZooKeeper holds no cluster: correct zookeeper.connect, or if its data is lost, see gracchus restore --help", meta.ClusterID)
	}
	c.hasCluster = true
	switch {
	case cfg.ID >= 0:
		id.BrokerID = cfg.ID
	case meta.BrokerID >= 0:
		id.BrokerID = meta.BrokerID
	case cfg.IDGeneration:
		if id.BrokerID, err = c.client.Brokers.NextSequenceID(ctx); err != nil {
			return id, err
		}
		id.BrokerID += cfg.ReservedMaxID
	default:
		return id, errors.New("broker.id is not set, and broker.id.generation.enable=false forbids to generate one")
	}
	return id, nil
}
