package coordinator

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// loadRetry is the wait after a load has failed.
var loadRetry = backoff.Policy{First: time.Second, Max: 30 * time.Second}

// lateReplicas is how long a load waits for replicas before the broker logs a warning.
const lateReplicas = 10 * time.Second

// load loads a partition and then serves it. If the log cannot be read, it tries again until the
// leadership ends, and meanwhile clients get COORDINATOR_LOAD_IN_PROGRESS. Kafka instead serves
// what it has read so far, and so forgets committed offsets and decided transactions.
func (r *Runtime[M, A]) load(p *Partition[M, A]) {
	logger := r.logger.With("partition", p.Number, "epoch", p.Epoch)
	if err := r.awaitReplicas(p); err != nil {
		logger.Info(fmt.Sprintf("lost the leadership of a partition of %s before it was loaded", r.cfg.Topic), "err", err)
		return
	}
	for wait := loadRetry.First; ; wait = loadRetry.Next(wait) {
		err := r.tryLoad(p)
		if err == nil {
			return
		}
		if p.Resigned() { // the leadership has ended, so the partition is no longer needed
			return
		}
		logger.Error(fmt.Sprintf("cannot load a partition of %s; its %s have to wait", r.cfg.Topic, r.cfg.Keys), "err", err, "retry", wait)
		if async.Sleep(p.ctx, wait) != nil {
			return
		}
	}
}

// awaitReplicas waits until all in-sync replicas have the records that are in the log now. Otherwise clients could be told a state
// from records that only this broker has, and the next leader could tell them something else. Kafka does not wait. Errors are
// those of Log.NotifyCommitted.
func (r *Runtime[M, A]) awaitReplicas(p *Partition[M, A]) error {
	late := time.AfterFunc(lateReplicas, func() {
		message := fmt.Sprintf("the %s of a partition of %s wait, because its in-sync replicas are late or too few", r.cfg.Keys, r.cfg.Topic)
		r.logger.Warn(message, "partition", p.Number, "epoch", p.Epoch)
	})
	defer late.Stop()
	return p.awaitCommitted(p.ctx)
}

// tryLoad makes one attempt to load a partition. It may have to wait, because only a few loads run at a time.
func (r *Runtime[M, A]) tryLoad(p *Partition[M, A]) error {
	if err := r.loadSlots.Acquire(p.ctx); err != nil {
		return err
	}
	defer r.loadSlots.Release()
	began := time.Now()
	// Requests need the number of partitions to find a key's partition. This call caches it.
	if _, err := r.partitionCount(p.ctx); err != nil {
		return err
	}
	replay := Replay[M]{Loader: r.cfg.NewLoader()}
	end, err := readAll(p.ctx, r.cfg.Log, p.Number, r.cfg.LoadBufferBytes, replay.Add)
	if err != nil {
		return err
	}
	if r.cfg.BeforeServing != nil {
		if err := r.cfg.BeforeServing(p.ctx, p.Number, replay.Loader); err != nil {
			return err
		}
	}
	p.hasGap.Store(replay.HasGap)
	p.appender.loaded(end) // tells the partition's writer where the log ends
	machines := replay.Loader.Finish(time.Now())
	n := len(machines)
	if serving := p.serve(machines); !serving {
		return nil // the leadership has ended
	}
	took := time.Since(began)
	r.loaded.Add(1)
	level := levelOf(n)
	r.logger.Log(p.ctx, level, fmt.Sprintf("coordinates the %s of a partition", r.cfg.Keys),
		"partition", p.Number, "epoch", p.Epoch, r.cfg.Keys, n, "took", took)
	if replay.Skipped > 0 {
		r.logger.Warn(fmt.Sprintf("skipped records of %s that are not understood", r.cfg.Topic),
			"partition", p.Number, "records", replay.Skipped, "first", replay.FirstSkipped)
	}
	return nil
}
