package backup

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A plan can find logs that have a topic's name, but must not become its replicas. They have another topic id, or their records
// conflict with the topic's. To keep their records, the plan makes a new topic of them, such as "orders.recovered-1a2b3c4d".

// separate divides the logs with t's name. t is the topic that keeps the name. It is in ZooKeeper already, unless t.IsNew.
// byPartition has the logs that belong to t. recovered has those that need a new topic, by the name of that topic.
func (p *Plan) separate(t *draft, logs []foundLog) (byPartition map[int32][]foundLog, recovered map[string][]foundLog) {
	byPartition = map[int32][]foundLog{}
	recovered = map[string][]foundLog{}
	hasRecords := map[protocol.TopicID]bool{}
	for _, log := range logs {
		hasRecords[log.ID] = hasRecords[log.ID] || !log.Empty
	}
	// If all logs with another id are empty, their brokers usually delete them. But brokers keep them while the id in ZooKeeper may be
	// outdated. Even empty logs then need a topic.
	brokersKeepEmptyLogs := !t.IsNew && p.idMayBeOutdated(t.Name, t.ID)
	setAside := func(log foundLog) {
		name := recoveredName(t.Name, log.ID)
		recovered[name] = append(recovered[name], log)
	}
	for _, log := range logs {
		hasOtherID := !log.ID.IsZero() && log.ID != t.ID
		switch {
		case hasOtherID:
			if hasRecords[log.ID] || brokersKeepEmptyLogs {
				setAside(log)
			}
		case !t.IsNew && p.mustStayApart(t, log):
			log.ID = divergedID(t.ID, p.reviewState.Restored) // the recovered topic needs an id of its own
			setAside(log)
		default:
			byPartition[log.Partition] = append(byPartition[log.Partition], log)
		}
	}
	return byPartition, recovered
}

// idMayBeOutdated reports whether the topic has this id from a backup, and no plan has found the id in logs since. The topic may
// then have been deleted and created again after the backup.
func (p *Plan) idMayBeOutdated(name string, id protocol.TopicID) bool {
	return p.wasRestored(name, id) && !p.wasFoundInLogs(name, id)
}

// mustStayApart reports whether a log with the topic's id cannot safely be a replica of its partition.
func (p *Plan) mustStayApart(t *draft, log foundLog) bool {
	if p.reviewState.Reports[t.Name][log.broker].Strays[log.Partition] == review.Diverged {
		return true // its broker has reported that its records differ from the leader's
	}
	if log.Empty || slices.Contains(t.assignment.Partitions[log.Partition].Replicas, log.broker) {
		return false // it has nothing to lose, or is a replica already
	}
	// The log has records, and would become a new replica. If the topic is about to be deleted, the log would be deleted with it. If
	// the partition was created anew, its leader epochs repeat those in the log, so no follower could tell old records from new ones.
	return p.isDeleting(t.Name) || p.isCreatedSinceRestore(t, log.Partition)
}

// isCreatedSinceRestore reports whether a partition of a restored topic was not in the backup, and has been created since. A restore
// raises the leader epochs of all partitions in the backup to at least EpochMargin, so a lower epoch shows a new partition.
func (p *Plan) isCreatedSinceRestore(t *draft, number int32) bool {
	state, exists := p.existing.state(protocol.TopicPartition{Topic: t.Name, Partition: number})
	return p.wasRestored(t.Name, t.ID) && exists && state.leaderEpoch < review.EpochMargin
}

// recoveredName returns the name for logs whose own name is taken. It is the same on the hosts of all brokers.
func recoveredName(name string, id protocol.TopicID) string {
	const longest = 220 // leaves room for the suffix and the partition's number in a directory's name
	return fmt.Sprintf("%s.recovered-%x", name[:min(len(name), longest)], id[:4])
}

// divergedID returns a new topic id for logs that have diverged from their topic. It is a hash of the old id and the time of
// the restore, so it is the same on the hosts of all brokers.
func divergedID(id protocol.TopicID, restoredAt time.Time) protocol.TopicID {
	sum := sha256.Sum256(fmt.Appendf(id[:], "%d", restoredAt.UnixNano()))
	sum[0] &= 0x7f // an id must not begin with a dash in base64, and clearing the highest bit rules that out
	return protocol.TopicID(sum[:16])
}
