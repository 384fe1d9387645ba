package producerid

import (
	"cmp"
	"context"
	"strconv"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// MoveAway makes the cluster continue with ids that no other cluster uses. Call it before batches of another cluster are
// copied: a new producer with a copied id would lose its first batch as a duplicate. It moves the ids only once.
func MoveAway(ctx context.Context, zk *zkmeta.Client, brokerID int32) error {
	old, err := zk.Cluster.MoveProducerIDs(ctx, brokerID)
	if err != nil {
		return err
	}
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	err = zk.Configs.Update(ctx, entity, func(values map[string]string) error {
		values[mirrorconfig.OldProducerIDs] = cmp.Or(values[mirrorconfig.OldProducerIDs], strconv.FormatInt(old, 10))
		return nil
	})
	if err != nil {
		return err
	}
	return zk.Configs.Notify(ctx, entity)
}
