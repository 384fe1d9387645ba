package mirror

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Before a copy with a fork can follow again, its topic is "discarding": the records from the fork on are removed, in three
// steps.
//
//  1. The partition's leader prepares the truncation.
//  2. The controller's broker raises the leader epoch, and the leader truncates its log when that epoch begins.
//  3. The leader waits until the followers have truncated their logs too.

// truncation is the work of one leadership of a partition while its topic is discarding.
type truncation struct {
	leadership replica.Leadership
	cancel     context.CancelFunc
	fork       atomic.Pointer[int64] // nil until the truncation is prepared; −1 if the partition keeps all records
	failure    atomic.Pointer[error] // the error of the last failed attempt to prepare it
}

// prepare prepares the truncation, which stays prepared until ctx ends. It reads the fork from ZooKeeper, because a new
// leader's cached settings may be outdated. With an outdated fork, it would truncate records that have arrived since.
// After a failure it tries again, with growing pauses.
func (t *truncation) prepare(ctx context.Context, cfg *Config) {
	tp := t.leadership.Partition().TopicPartition()
	for failures := 0; ; failures++ {
		pause := retryWaits.After(failures) // 0 before the first attempt
		if err := async.Sleep(ctx, pause); err != nil {
			return
		}
		forks, err := storedForks(ctx, cfg, tp.Topic)
		if err != nil {
			t.failure.Store(&err)
			continue
		}
		offset, found := forks[tp.Partition]
		if found {
			withdraw := t.leadership.PrepareTruncation(offset)
			context.AfterFunc(ctx, withdraw)
		} else {
			offset = -1 // the partition has no fork, and keeps all records
		}
		t.fork.Store(&offset)
		return
	}
}

// storedForks reads the forks of a discarding topic from its settings in ZooKeeper, by partition.
func storedForks(ctx context.Context, cfg *Config, topic string) (map[int32]int64, error) {
	values, err := cfg.ZooKeeper.Configs.Get(ctx, zkmeta.TopicConfig(topic))
	if err != nil {
		return nil, err
	}
	if !mirrorconfig.StateOf(values).IsDiscarding() {
		return nil, errors.New("the topic is not discarding any more")
	}
	return mirrorconfig.ParseForks(values[mirrorconfig.TopicForks])
}

// describe writes the progress of the truncation into the partition's status s. t is nil if the work has not begun.
//
// The state is Discarded only when all replicas have truncated their logs, even those that are down. The records that are copied
// afterwards may have the same leader epoch as the discarded ones. A replica that returned later would then not notice by the
// epochs that its records are wrong.
func (t *truncation) describe(s *mirrorstatus.Partition, log *commitlog.Log) {
	s.State = mirrorstatus.Discarding
	s.Reason = "the leader has not read the fork from ZooKeeper yet"
	s.LagMS = 0
	if t == nil {
		return
	}
	if t.fork.Load() == nil {
		if err := t.failure.Load(); err != nil {
			s.Reason = "the leader cannot read the fork from ZooKeeper: " + (*err).Error()
		}
		return
	}
	fork := *t.fork.Load()
	s.HasFork = fork >= 0
	s.AwaitsEpoch = fork >= 0 && replica.CanTruncate(log, fork) // the log still has records to remove, and can remove them
	unequal := t.leadership.UnequalReplicas()                   // those whose last fetch was not at the leader's log end offset
	switch {
	case s.AwaitsEpoch:
		s.Reason = "the controller has not raised the leader epoch yet"
	case s.HasFork && fork < log.EndOffset(): // there are records to remove, but CanTruncate has refused
		s.Reason = "the fork has moved to tiered storage; save the records, and delete the topic to copy it again"
	case s.HasFork && len(unequal) > 0:
		s.Reason = "these brokers have not truncated their replicas yet: " + text.Join(unequal, ", ")
	case s.HasFork && log.HighWatermark() < log.EndOffset():
		s.Reason = "too few replicas are in sync"
	default:
		s.State = mirrorstatus.Discarded
		s.Reason = ""
	}
}
