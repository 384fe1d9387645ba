package queues

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Wish is what a user asks for: a change of a group's settings, or a new queue.
type Wish struct {
	Name   string // of the group
	Set    []admin.Property
	Remove []string // the settings to reset to their defaults
	// LetterTopic is a dead letter topic. The plan creates this topic, or enables dead letters on it if it exists. The field does not
	// make the queue use the topic. For that, the caller adds [LetterSettings] to Set.
	LetterTopic string
	// TimedLock asks for record locks that expire after a time. It matters only if the queue now has session locks, which last as
	// long as their workers live. It is ignored if Set or Remove names the kind of lock.
	TimedLock bool
	Size      newtopic.Size // the partitions and replicas of the topics that the plan creates

	// Only [PlanCreation] uses these fields.
	Topics  []string
	OnlyNew bool // the queue skips the records that its topics already have
}

// ErrOffsetReset refuses a wish for a new queue that has the offset reset setting in Set. The wish must use OnlyNew instead.
var ErrOffsetReset = errors.New("the creation sets " + groupconfig.AutoOffsetReset + " itself")

// CheckCreation makes the checks of a new queue that need no cluster.
func (w Wish) CheckCreation() error {
	if w.Name == "" {
		return errors.New("the queue needs a name")
	}
	if len(w.Topics) == 0 {
		return errors.New("the queue needs a topic")
	}
	for _, topic := range w.Topics {
		if err := protocol.ValidateTopicName(topic); err != nil {
			return fmt.Errorf("%q is not accepted as the name of a topic: %w", topic, err)
		}
	}
	if admin.HasProperty(w.Set, groupconfig.AutoOffsetReset) {
		return ErrOffsetReset
	}
	return Queue{Name: w.Name, Topics: w.Topics, LetterTopic: w.LetterTopic}.CheckLetterTopic()
}
