package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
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
	owner, exists := r.shared.view.Snapshot().TopicByID(log.Metadata.TopicID())
	if !exists || owner.Name == tp.Topic {
		return nil
	}
	rightName := protocol.TopicPartition{Topic: owner.Name, Partition: tp.Partition}
	return fmt.Errorf("%s has the id of the topic %s; stop the broker, and rename the directory to %v; until then %w",
		log.Dir(), owner.Name, rightName, ErrOtherTopic)
}
