package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/internal/tiered"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
)

func (p *parts) buildTiering(context.Context) (err error) {
	if p.cfg.Remote == nil {
		return nil
	}
	p.tiering, err = tiered.New(tiered.Config{
		BrokerID: p.id, ClusterID: p.clusterID, Settings: p.settings, Sizes: p.sizes,
		Env:       bucket.Env{FS: p.env.FS, Dial: p.env.Dial, IdleConnections: p.sizes.Downloads()},
		ZooKeeper: p.zk, Configs: p.configs, Logs: p.store, View: p.view, Peers: p.peers, Metrics: p.metrics, Logger: p.levels.Logger(tieringLogger),
		Producers: &p.producers,
	})
	if err != nil {
		return err
	}
	p.budgets.Add(p.tiering.Budgets)
	return nil
}
