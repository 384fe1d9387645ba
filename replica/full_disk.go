package replica

import (
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A disk that counts as full still has a reserve, for appends that help to free space and for appends that groups need. This file
// gives a leader's append a commitlog.Priority. The higher the priority, the more of the reserve the append may use:
//
//   - Ordinary, the lowest, gets none.
//   - Draining lets a queue or a relay topic finish records. A follower also uses it for the transaction log.
//   - GroupState lets groups go on consuming.
//   - Unblocking lets the last stable offset advance, for which consumers, compaction and uploads wait.
//   - RemoteMetadata lets segments leave the disk for remote storage.
//
// Every append is first tried as an ordinary one, so a disk with room pays nothing for these rules.

// leaderPriority returns the priority of a leader's append.
func leaderPriority(log *commitlog.Log, b record.Batch, req AppendRequest) commitlog.Priority {
	if p := controlPriority(b); p != commitlog.Ordinary {
		return p
	}
	switch topic := log.Partition().Topic; {
	case topic == remoteconfig.MetadataTopicName && req.Writer.mayBeTieredStorage(): // tiered storage records its remote segments
		return commitlog.RemoteMetadata
	case req.endsTransaction != nil && req.endsTransaction(b), req.Writer == settlementWriter: // transactions wait for both
		return commitlog.Unblocking
	case hasGroupState(topic):
		return commitlog.GroupState
	case req.Writer.isBroker() && log.Config().DeadLetters: // a broker moves a failed record to a dead letter topic
		return commitlog.Draining
	}
	return commitlog.Ordinary
}

// controlPriority returns the priority of a control batch, and Ordinary for any other batch. Clients cannot write control batches.
func controlPriority(b record.Batch) commitlog.Priority {
	switch {
	case b.Magic() < 2 || !b.IsControl():
		return commitlog.Ordinary
	case b.HasProducerID():
		return commitlog.Unblocking // a transaction marker
	}
	return commitlog.Draining // the state of a relay topic
}

// hasGroupState reports whether a topic stores the state of groups. Groups and queues cannot consume without writing to it.
func hasGroupState(topic string) bool {
	return topic == protocol.ConsumerOffsetsTopic || topic == protocol.ShareGroupStateTopic
}
