package replica

import (
	"log/slog"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// doubts says which logs are in doubt. The doubt ends when the replica leads (elections.go), or has caught up with a leader
// (doubt_check.go).
type doubts struct {
	store *storage.Store
}

// of returns why a log is in doubt, or NoDoubt. A higher value is a stronger doubt. The value Short, and all higher values,
// mean that the log has certainly lost records (Doubt.Proven).
//
// One loss is not among the doubts in the store: the truncation of a tiered log can lose committed records while the broker
// runs. log.LostBelow is then the high watermark from before the loss. It is 0 if nothing is lost.
func (d doubts) of(log *commitlog.Log) replicastatus.Doubt {
	doubt := d.store.Doubts.Of(log.Partition())
	if log.LostBelow() > 0 {
		return max(doubt, replicastatus.Short)
	}
	return doubt
}

func (d doubts) clear(log *commitlog.Log) {
	log.ClearLost()
	d.store.Doubts.Clear(log.Partition())
}

// acceptAsLeader ends the doubt about a log that is about to lead without a gap. If the log is known to have lost records, it logs a warning.
func (d doubts) acceptAsLeader(log *commitlog.Log, logger *slog.Logger) {
	doubt := d.of(log)
	end := log.EndOffset()
	switch {
	case doubt == replicastatus.NoDoubt:
		return
	case log.LostBelow() > end:
		logger.Warn("committed records are gone: no replica that could lead has them",
			"partition", log.Partition().String(), "records", log.LostBelow()-end, "from", end)
	case doubt.Proven():
		logger.Warn("this replica leads although it has lost its log or the end of it: "+
			"no replica that could lead has more, so any later records are gone",
			"partition", log.Partition().String(), "log", doubt.String(), "from", end)
	}
	d.clear(log)
}

// describe returns what an election needs to know about a log.
func (d doubts) describe(log *commitlog.Log) logend.Log {
	end := log.EndOffset()
	committedHere := min(log.CommittedOffset(), end)
	evidence := d.store.Doubts.Evidence(log.Partition())
	described := logend.Log{
		// Take the epoch of the last record. The log's latest epoch can be later, if its leader has appended nothing.
		End:   logend.End{Epoch: log.Metadata.EpochAt(end - 1), Offset: end},
		Doubt: d.of(log),
		// The highest high watermark that this replica knows. It is beyond the end only if committed records are lost.
		Committed:   max(committedHere, log.LostBelow()),
		Limit:       max(evidence.Limit, log.LostBelow()),
		AfterReboot: evidence.AfterReboot,
		WasDurable:  evidence.WasDurable && log.LostBelow() == 0,
	}
	for epoch, offset := range log.Metadata.EpochsBelow(end, logend.MaxEpochs) {
		described.Epochs = append(described.Epochs, logend.EpochStart{Epoch: epoch, Offset: offset})
	}
	return described
}

// DescribeLog describes this broker's replica, whatever its role is. Brokers compare the descriptions to find the replica
// with most records. Errors are those of Partition and Partition.Log.
func (r *Replicas) DescribeLog(tp protocol.TopicPartition) (logend.Log, error) {
	p, err := r.Partition(tp)
	if err != nil {
		return logend.Log{}, err
	}
	log, err := p.Log()
	if err != nil {
		return logend.Log{}, err
	}
	return describeLog(p, log), nil
}

// describeLog describes a log. A replica in doubt that is elected as the leader first waits to compare its log with those of
// the other replicas. describeLog adds whether this replica waits, and how long it has waited.
func describeLog(p *Partition, log *commitlog.Log) logend.Log {
	described := p.shared.doubts.describe(log)
	described.Waits = p.roleState.Load().pendingElection != nil
	described.Waited = p.roleState.electionStopwatch.elapsed()
	known := p.knownLeaderEpoch() // read after the log's end, so that it includes the epoch of a leader that came in between
	described.HasFutureEpoch = known >= 0 && described.End.Epoch > known
	return described
}

// knownLeaderEpoch returns the partition's latest leader epoch that this broker has heard of, or −1.
func (p *Partition) knownLeaderEpoch() int32 {
	epoch := p.roleState.Load().leaderEpoch
	if state, found := p.shared.view.Snapshot().Partition(p.tp); found {
		epoch = max(epoch, state.LeaderEpoch)
	}
	return epoch
}
