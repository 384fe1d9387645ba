package replica

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// ErrOtherTopic means that the log under a partition's name has the id of another topic that exists. Such a log is neither
// served nor deleted. A broker that has let two topics share a directory can leave one behind, on a file system that ignores case.
var ErrOtherTopic = fmt.Errorf("it is neither served nor deleted: %w", kerr.InconsistentTopicID)

// checkOwner returns an error that wraps ErrOtherTopic if the log of tp belongs to another topic.
func (r *Roles) checkOwner(tp protocol.TopicPartition) error {
	log, ok := r.store.Log(tp)
	if !ok {
		return nil
	}
	owner := r.otherOwner(tp, log)
	if owner == "" {
		return nil
	}
	rightName := protocol.TopicPartition{Topic: owner, Partition: tp.Partition}
	return fmt.Errorf("%s has the id of the topic %s; stop the broker, and rename the directory to %v; until then %w",
		log.Dir(), owner, rightName, ErrOtherTopic)
}

// otherOwner returns the name of the topic whose id the log of tp has. It returns "" if that is tp's topic, or none that exists.
func (r *Roles) otherOwner(tp protocol.TopicPartition, log *commitlog.Log) string {
	owner, exists := r.shared.view.Snapshot().TopicByID(log.Metadata.TopicID())
	if !exists || owner.Name == tp.Topic {
		return ""
	}
	return owner.Name
}

// RefusedLog is a log with another topic's id, which keeps this broker from hosting a replica that is assigned to it.
type RefusedLog struct {
	Dir   string
	Owner string // the topic whose id the log has; "" if it no longer exists
}

// RefusedLogs returns the logs for which Apply returns InconsistentTopicID, in any order.
func (r *Roles) RefusedLogs() (refused []RefusedLog) {
	snapshot := r.shared.view.Snapshot()
	for tp, log := range r.store.Logs() {
		topic, exists := snapshot.Topic(tp.Topic)
		if !exists || !hasOtherID(log, topic.ID) || r.shared.guards.isStray(tp) { // a restore reports its stray logs itself
			continue
		}
		if p, exists := topic.Partition(tp.Partition); exists && slices.Contains(p.Replicas, r.shared.broker) {
			refused = append(refused, RefusedLog{Dir: log.Dir(), Owner: r.otherOwner(tp, log)})
		}
	}
	return refused
}

// hasOtherID reports whether a log belongs to another topic than the one with id.
func hasOtherID(log *commitlog.Log, id protocol.TopicID) bool {
	return commitlog.IsOtherTopic(log.Metadata.TopicID(), id)
}
