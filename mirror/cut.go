package mirror

import (
	"context"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// cut is a leader's work while its topic is discarding. The leader prepares the cut, and the promoter gives it a new epoch.
// That cuts the log, and begins a new leadership, which only waits for the followers.
type cut struct {
	leadership replica.Leadership
	cancel     context.CancelFunc
	fork       atomic.Pointer[int64] // nil until the cut is prepared; −1 if the partition keeps all records
}

// prepare keeps the cut prepared until ctx ends. It reads ZooKeeper, because a new leader may have old settings, and would
// then cut records that have come since.
func (c *cut) prepare(ctx context.Context, cfg *Config) {
	tp := c.leadership.Partition().TopicPartition()
	for failures := 0; async.Sleep(ctx, endWaits.After(failures)) == nil; failures++ {
		values, err := cfg.ZooKeeper.Configs.Get(ctx, zkmeta.TopicConfig(tp.Topic))
		forks, parseErr := mirrorconfig.ParseForks(values[mirrorconfig.TopicForks])
		if err != nil || parseErr != nil || values[mirrorconfig.TopicState] != mirrorconfig.Discarding {
			continue
		}
		offset, found := forks[tp.Partition]
		if found {
			context.AfterFunc(ctx, c.leadership.PrepareCut(offset))
		} else {
			offset = -1
		}
		c.fork.Store(&offset)
		return
	}
}

// describe sets the state of the partition. It waits for all replicas: the source may go on in the epoch of the discarded
// records, and a replica that returned later would see no difference. c may be nil.
func (c *cut) describe(s *mirrorstatus.Partition, log *commitlog.Log) {
	s.State, s.Reason, s.LagMS = mirrorstatus.Discarding, "the leader has not read the fork from ZooKeeper yet", 0
	if c == nil || c.fork.Load() == nil {
		return
	}
	fork := *c.fork.Load()
	s.HasFork, s.AwaitsEpoch = fork >= 0, fork >= 0 && replica.CanCut(log, fork)
	switch unequal := c.leadership.UnequalReplicas(); {
	case s.AwaitsEpoch:
		s.Reason = "the controller has not raised the leader epoch yet"
	case s.HasFork && fork < log.EndOffset():
		s.Reason = "the fork has moved to tiered storage; save the records, and delete the topic to copy it again"
	case s.HasFork && len(unequal) > 0:
		s.Reason = "these brokers have not cut their replicas yet: " + text.Join(unequal, ", ")
	case s.HasFork && log.HighWatermark() < log.EndOffset():
		s.Reason = "too few replicas are in sync"
	default:
		s.State, s.Reason = mirrorstatus.Discarded, ""
	}
}
