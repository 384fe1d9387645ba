package relay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
	"github.com/gracchus-mq/gracchus/replica/produce"
)

// After a power failure, the relay's own log or a target may lack its last records. The state machine then asks for an inspection of
// the target, and gets a finding: which forwarded records the target has. This file makes the inspections, and reports the records that
// are lost for good.

const (
	// maxTargetReads is how many targets a broker reads at a time. Each read holds a response in memory.
	maxTargetReads    = 8
	recordLossBackoff = time.Second
)

// leadershipOf returns the topic id and the leader epoch that a target has in the view.
func (r *Relay) leadershipOf(target protocol.TopicPartition) (l machine.Leadership, ok bool) {
	t, ok := r.cfg.View.Snapshot().Topic(target.Topic)
	if !ok {
		return l, false
	}
	p, ok := t.Partition(target.Partition)
	if !ok {
		return l, false
	}
	return machine.Leadership{TopicID: t.ID, Epoch: p.LeaderEpoch}, true
}

// inspect finds out which forwarded records a target has.
func (r *runner) inspect(ctx context.Context, in machine.Inspection) applyFunc {
	f := &machine.Finding{Inspection: in}
	f.Err = r.w.relay.inspect(ctx, f)
	if errors.Is(f.Err, kerr.TopicAuthorizationFailed) {
		// Waiting would stop the forwarding in a cluster that has not given this right, although usually nothing is lost.
		r.w.logger.Warn("cannot check a target for lost copies, so it may lack some or get some twice; "+
			"give the brokers' user the right READ on it", "target", in.Target.Topic, "target_partition", in.Target.Partition)
		f.Err = nil
		f.Impossible = true
	}
	return func(nowMS int64) error {
		r.machine.Inspected(f, nowMS)
		return nil
	}
}

// inspect fills a finding. It sets f.Impossible if no inspection can succeed, and returns an error if a later one may.
func (r *Relay) inspect(ctx context.Context, f *machine.Finding) error {
	if !f.IsKnown { // the view lacks the target, so only find out whether it exists
		ctx, cancel := context.WithTimeout(ctx, sendTimeout)
		defer cancel()
		result := r.sender.probe(ctx, f.Target)
		if result.Outcome == machine.Retry {
			return result.Err
		}
		f.Impossible = true
		return nil
	}
	p, ok := r.cfg.View.Snapshot().Partition(f.Target)
	if !ok || p.Leader == cluster.NoLeader {
		return kerr.LeaderNotAvailable
	}
	reader := produce.Reader{
		Peers: r.cfg.Peers, Partition: f.Target, TopicID: f.Leadership.TopicID, Leader: p.Leader, LeaderEpoch: f.Leadership.Epoch,
	}
	from, err := findStart(ctx, reader, f)
	if err != nil || from == math.MaxInt64 {
		return err
	}
	if err := r.targetReads.Acquire(ctx); err != nil {
		return err
	}
	defer r.targetReads.Release()
	return reader.ReadFrom(ctx, from, f.Read)
}

// findStart returns the offset from which the target must be read, or math.MaxInt64 if no read is needed. The last acknowledged write
// ended at f.End, in the leader epoch f.Epoch. findStart sets f.EpochEnd to where that epoch ends now. If f.SinceMS is set, the records
// since that time must be read too.
func findStart(ctx context.Context, reader produce.Reader, f *machine.Finding) (from int64, err error) {
	from = math.MaxInt64
	if f.End > 0 {
		f.EpochEnd, err = reader.EpochEnd(ctx, f.Epoch)
		switch {
		case err != nil:
			return 0, err
		case f.EpochEnd < 0: // the target does not know the epoch, so the stored offsets say nothing about its log
			f.Impossible = true
			return from, nil
		case f.EpochEnd < f.End:
			from = f.EpochEnd
		}
	}
	if f.SinceMS == 0 {
		return from, nil
	}
	since, err := reader.OffsetAt(ctx, f.SinceMS)
	return min(from, since), err
}

// recordLoss reports lost records that cannot be forwarded again. It tries until that succeeds or ctx ends.
func (r *runner) recordLoss(ctx context.Context, loss machine.Loss) applyFunc {
	report := replicastatus.Loss{
		Kind:      replicastatus.LostForwardedRecords,
		Topic:     loss.Target.Topic,
		Partition: loss.Target.Partition,
		From:      loss.From,
		To:        loss.To,
		Committed: loss.From,
		Proven:    true,
		Leader:    r.w.relay.cfg.BrokerID,
		Detail:    "The relay topic had deleted the originals of these copies.",
	}
	r.w.logger.Error("a target has lost copies whose originals are deleted",
		"target", loss.Target.Topic, "target_partition", loss.Target.Partition, "from", loss.From, "to", loss.To)
	for {
		err := r.w.relay.cfg.RecordLosses(ctx, []replicastatus.Loss{report})
		if err == nil {
			return func(int64) error {
				r.machine.LossRecorded(loss)
				return nil
			}
		}
		r.w.logger.Debug("the loss of copies is not recorded yet", "err", err)
		if err := async.Sleep(ctx, recordLossBackoff); err != nil {
			return func(int64) error { return fmt.Errorf("record the loss of copies: %w", err) }
		}
	}
}

func (r *runner) logRepair(repair machine.Repair) {
	logger := r.w.logger.With("target", repair.Target.Topic, "target_partition", repair.Target.Partition)
	if repair.Resent > 0 {
		logger.Warn("a target has lost copies; they are sent again", "copies", repair.Resent)
	}
	if repair.Found > 0 {
		logger.Info("a target has copies that were not known to be written; they are not sent again", "copies", repair.Found)
	}
}
