package backup

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TopicState says what a cluster has under the name of a topic in a bucket.
type TopicState int

// The states.
const (
	TopicAbsent     TopicState = iota
	TopicUnfinished            // an interrupted restore has begun to write it
	TopicFromBackup            // it comes from a restored backup, has had no leader since, and this broker has none of its records
	TopicPresent               // the cluster has the topic
	TopicNameTaken             // ZooKeeper or a log has another topic with this name
	TopicStray                 // only the log directories have the topic
	TopicDeleting              // the deletion of the topic, or of its objects in the bucket, is requested
)

// Topic returns the state of a topic, and the number of its partitions in ZooKeeper.
func (r *TieredRestore) Topic(name string, id protocol.TopicID) (state TopicState, partitions int32, err error) {
	var assignment zkmeta.TopicAssignment
	n := find(r.existing.nodes, zkmeta.TopicPath(name))
	if n != nil {
		if assignment, err = zkmeta.DecodeTopicAssignment(name, n.Data); err != nil {
			return 0, 0, err
		}
	}
	hasRecords, hasOtherID := r.logsOf(name, id)
	deleting := find(r.existing.nodes, zkmeta.DeleteTopicPath(name)) != nil
	deletingObjects := find(r.existing.nodes, zkmeta.RemoteDeletionPath(id)) != nil
	switch {
	case slices.Contains(r.existing.marker.Topics, id.String()):
		state = TopicUnfinished
	case deleting, deletingObjects:
		state = TopicDeleting
	case hasOtherID: // in a log
		state = TopicNameTaken
	case n != nil && assignment.ID != id: // ZooKeeper has this name with another id
		state = TopicNameTaken
	case n == nil && hasRecords:
		state = TopicStray
	case n == nil:
		state = TopicAbsent
	case hasRecords || r.hadLeader(name):
		state = TopicPresent
	default:
		state = TopicFromBackup
	}
	return state, int32(len(assignment.Partitions)), nil
}

// logsOf reports whether any log with this name has records, and whether any has another id.
func (r *TieredRestore) logsOf(name string, id protocol.TopicID) (hasRecords, hasOtherID bool) {
	for _, d := range r.dirs {
		for _, log := range d.Partitions {
			if log.Topic != name {
				continue
			}
			if !log.Empty {
				hasRecords = true
			}
			if !log.ID.IsZero() && log.ID != id {
				hasOtherID = true
			}
		}
	}
	return hasRecords, hasOtherID
}

// hadLeader reports whether any partition of a topic has had a leader since a backup was restored. Such a restore leaves the
// ISR empty (IsRestored), and the first election fills it. A partition whose state cannot be read counts as having had a leader.
func (r *TieredRestore) hadLeader(name string) bool {
	return slices.ContainsFunc(r.existing.states[name], func(s storedState) bool { return s.damaged || !replicastatus.IsRestored(s.isr) })
}
