package bucketrestore

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// write carries out a plan. Between the calls of znodes.Begin and znodes.Finish, a marker in ZooKeeper keeps all brokers from starting.
func (t *target) write(ctx context.Context, plan *Plan) (err error) {
	t.broker, err = zookeeper.BrokerID(ctx, zkmeta.New(t.Session).Brokers, t.settings.Broker(), t.broker)
	if err != nil {
		return err
	}
	cluster, epoch, err := t.znodes.Begin(ctx, t.Session, t.broker, tieredTopics(plan))
	if err != nil {
		return err
	}
	err = t.writeLogs(ctx, plan, cluster, epoch)
	if err == nil {
		err = t.znodes.Finish(ctx, t.Session)
	}
	if err != nil {
		return fmt.Errorf("the restore is not complete, and no broker starts until you repeat it: %w", err)
	}
	return nil
}

// tieredTopics returns what ZooKeeper needs to know about the planned topics. That includes the highest leader epoch and producer
// id in the bucket, so that the restored cluster uses none of them again.
func tieredTopics(plan *Plan) (all []backup.TieredTopic) {
	for _, t := range plan.Topics {
		topic := backup.TieredTopic{Name: t.Name, ID: t.inBucket.ID, Partitions: int32(len(t.Partitions)), Config: t.Config}
		for _, p := range t.Partitions {
			topic.HighestEpoch = max(topic.HighestEpoch, p.log.HighestEpoch)
			topic.HighestProducerID = max(topic.HighestProducerID, p.log.HighestProducerID)
		}
		all = append(all, topic)
	}
	return all
}

// parallelLogs is how many logs are written at a time. Each waits for several fsyncs.
const parallelLogs = 16

// writeLogs creates the logs, and makes them durable by stopping the store cleanly.
func (t *target) writeLogs(ctx context.Context, plan *Plan, cluster string, epoch int32) error {
	planned := map[string]*config.Topic{}
	for _, topic := range plan.Topics {
		planned[topic.Name] = t.settings.Topic(topic.Config)
	}
	if err := t.Store.Identify(t.broker, cluster); err != nil {
		return err
	}
	if err := t.load(ctx, planned); err != nil {
		return err
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallelLogs)
	for _, topic := range plan.Topics {
		for _, p := range topic.Partitions {
			group.Go(func() error {
				if err := groupCtx.Err(); err != nil {
					return err
				}
				tp := protocol.TopicPartition{Topic: topic.Name, Partition: p.Partition}
				// The log is new, but the partition is not. Create therefore marks the log's end as unknown. continueLog clears that
				// mark.
				const isNewPartition = false
				log, err := t.Store.Create(tp, topic.inBucket.ID, planned[topic.Name], isNewPartition)
				if err != nil {
					return err
				}
				return continueLog(log, p.log, epoch)
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return t.Store.Stop(ctx)
}

// load opens the logs that exist. The store is not started, so no retention runs.
func (t *target) load(ctx context.Context, planned map[string]*config.Topic) error {
	var invalid error
	err := t.Store.Load(ctx, func(topic string) *config.Topic {
		if cfg := planned[topic]; cfg != nil {
			return cfg
		}
		overrides, err := t.storedConfig(zkmeta.TopicConfig(topic))
		if err != nil {
			invalid = err
			return nil
		}
		return t.settings.Topic(overrides)
	})
	return errors.Join(invalid, err)
}

// continueLog makes a local log continue the partition's records in the bucket. It aborts the transactions that are open there,
// with markers in the given leader epoch.
func continueLog(log *commitlog.Log, inBucket *inventory.Log, epoch int32) error {
	if len(inBucket.Segments) > 0 {
		if err := inBucket.Continue(log, epoch); err != nil {
			return err
		}
		log.SetHighWatermark(log.EndOffset())
	}
	return log.Tier.ConfirmEnd()
}
