package replica

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file decides how much of a full disk's reserve a follower may use. full_disk.go lists the priorities.

// appendFetched appends a leader's batches. On a full disk it tries again with the priority of the log. If that fails too,
// it appends only the control batches at the beginning, with their own priority.
func appendFetched(log *commitlog.Log, d fetchedData, leaderEpoch int32) (commitlog.AppendInfo, error) {
	info, err := log.WithPriority(commitlog.Ordinary).WithHold(d.hold).AppendAsFollower(d.records, leaderEpoch)
	if !vfs.IsNoSpace(err) {
		return info, err
	}
	if p := followerPriority(log, d.blocksCommits); p != commitlog.Ordinary {
		info, err = log.WithPriority(p).AppendAsFollower(d.records, leaderEpoch)
	}
	if control, p := leadingControl(d.records); len(control) > 0 && vfs.IsNoSpace(err) {
		info, err = log.WithPriority(p).AppendAsFollower(control, leaderEpoch)
	}
	return info, err
}

// followerPriority returns the priority of the batches that a follower appends to a log. A follower does not know who wrote
// them, so the priority depends on the log.
//
// blocksCommits says that the leader can commit nothing more until this replica has these batches. Even ordinary records
// are then allowed to use the reserve, if they hold up something with a higher priority.
func followerPriority(log *commitlog.Log, blocksCommits bool) commitlog.Priority {
	switch topic := log.Partition().Topic; {
	case topic == remoteconfig.MetadataTopicName:
		return commitlog.RemoteMetadata
	case blocksCommits && mayHoldUpTransaction(log):
		return commitlog.Unblocking
	case blocksCommits && mayHoldUpUpload(log):
		return commitlog.Unblocking
	case hasGroupState(topic):
		return commitlog.GroupState
	case topic == protocol.TransactionStateTopic, log.Config().DeadLetters:
		// These logs have records that deserve a priority: dead letters, and the records that end transactions. But they also
		// have producers' records and new transactions. The follower treats all alike, so all get the lowest priority above
		// Ordinary.
		return commitlog.Draining
	case blocksCommits && log.Config().Relay != nil:
		return commitlog.Draining // the relay stores its progress in control batches, which come after these records
	}
	return commitlog.Ordinary
}

// mayHoldUpTransaction reports whether the end of a transaction may be waiting behind the records that this follower lacks.
func mayHoldUpTransaction(log *commitlog.Log) bool {
	if log.Partition().Topic == protocol.TransactionStateTopic {
		return true
	}
	return log.LastStableOffset() < log.HighWatermark() // the log has an open transaction
}

// mayHoldUpUpload guesses whether the leader's next upload to remote storage waits for this follower. The leader uploads a sealed
// segment only when all its records are committed.
//
// The follower judges by its own segments that are not uploaded yet. With none, no upload is due. With several, the oldest is
// committed and can go. So an upload may be waiting only if there is exactly one.
func mayHoldUpUpload(log *commitlog.Log) bool {
	return log.Tier.Enabled() && log.Tier.Backlog().Segments == 1
}

// leadingControl returns the control batches at the beginning of batches, and their priority. It stops before the first
// batch with another priority.
func leadingControl(batches []byte) ([]byte, commitlog.Priority) {
	first, _, err := record.Next(batches)
	if err != nil || controlPriority(first) == commitlog.Ordinary {
		return nil, commitlog.Ordinary
	}
	priority := controlPriority(first)
	size := len(first)
	for {
		b, _, err := record.Next(batches[size:])
		if err != nil || controlPriority(b) != priority {
			return batches[:size], priority
		}
		size += len(b)
	}
}

// fullDiskTimer detects that a partition makes no progress because this follower's disk is full.
//
// Usually such a follower leaves the ISR, and the high watermark advances without it. With too few in-sync replicas the
// high watermark stops instead. The leader's last records then stay uncommitted until this follower has them.
type fullDiskTimer struct {
	firstRefusalAt time.Time // when the disk first refused the records at the end of the log; zero if it has not
}

// noteAppend records the result of an append.
func (t *fullDiskTimer) noteAppend(err error, now time.Time) {
	if !vfs.IsNoSpace(err) {
		t.firstRefusalAt = time.Time{}
	} else if t.firstRefusalAt.IsZero() {
		t.firstRefusalAt = now
	}
}

// blocksCommits reports whether this follower keeps the leader from committing records. That is so if the disk has refused
// records for twice lagMax (replica.lag.time.max.ms), and the leader has still committed nothing beyond end, the follower's log
// end offset. By then the leader would have gone on without this follower if it could.
//
// Each successful append resets the timer. With a lagMax of 30 s, such a follower thus appends one fetch response per minute.
// This slow rate keeps producers, whose leader may have free space, from quickly using up this disk's reserve.
func (t *fullDiskTimer) blocksCommits(end, leaderHighWatermark int64, lagMax time.Duration, now time.Time) bool {
	if t.firstRefusalAt.IsZero() || leaderHighWatermark > end {
		return false
	}
	return now.Sub(t.firstRefusalAt)/2 > lagMax // divides, because 2*lagMax could overflow
}
