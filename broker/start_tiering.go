package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/internal/tiered"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
)

// buildTiering prepares tiered storage. If that is off, p.tiering stays nil.
func (p *parts) buildTiering(context.Context) (err error) {
	if p.cfg.Remote == nil {
		return nil
	}
	p.tiering, err = tiered.New(tiered.Config{
		BrokerID:  p.id,
		ClusterID: p.clusterID,
		Settings:  p.settings,
		Sizes:     p.sizes,
		Env:       bucket.Env{FS: p.env.FS, Dial: p.env.Dial, IdleConnections: p.sizes.Downloads()},
		ZooKeeper: p.zk,
		Configs:   p.configs,
		Logs:      p.store,
		View:      p.view,
		Peers:     p.peers,
		Metrics:   p.metrics,
		Logger:    p.levels.Logger(tieringLogger),
		Producers: &p.producers,
	})
	if err != nil {
		return err
	}
	p.budgets.Add(p.tiering.Budgets)
	return nil
}

// startTiering starts to upload segments. Start does nothing on a nil p.tiering.
func (p *parts) startTiering(context.Context) error {
	p.tiering.Start(p.replicas, p.topics)
	return nil
}
