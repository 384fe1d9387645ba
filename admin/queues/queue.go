package queues

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file has the checks and warnings for a planned change of a queue. Several of them build a diagnose.Queue with only the
// fields that they need, to reuse a check of "gracchus doctor".

// Queue is a queue as it will be after a change. Its methods send no request.
type Queue struct {
	Name        string
	Topics      []string
	Priority    []string // the topics whose records are delivered first, beginning with the most urgent; may be empty
	LetterTopic string   // "" without dead letters
}

const maxNames = 5

// CheckLetterTopic returns an error if the queue would read its own dead letters.
func (q Queue) CheckLetterTopic() error {
	if q.LetterTopic != "" && slices.Contains(q.Topics, q.LetterTopic) {
		return fmt.Errorf("topic %s cannot get its own dead letters, because queue %s reads it; name another dead letter topic",
			q.LetterTopic, q.Name)
	}
	return nil
}

// SafetyWarnings warns if the dead letter topic is less safe than the topics of the queue. safety has the replication factor
// and the durability settings of each topic.
func (q Queue) SafetyWarnings(safety map[string]targettopic.Topic) []string {
	lacks := targettopic.LacksSafety(targettopic.Strongest(safety, q.Topics), safety[q.LetterTopic])
	return diagnose.Sentences(diagnose.WeakLetterTopic(&diagnose.Queue{
		Name:                 q.Name,
		DeadLetterTopic:      q.LetterTopic,
		DeadLetterTopicLacks: lacks,
	}))
}

// LoopWarnings warns of the loops through which dead letters come back to one of changedQueues. For example, two queues may each read
// the other's dead letter topic. presentQueues are those that the cluster has now. A queue that is in both lists reads the topics of
// both entries, and has its new dead letter topic.
func LoopWarnings(changedQueues, presentQueues []Queue) []string {
	all := make([]diagnose.Queue, 0, len(changedQueues)+len(presentQueues))
	places := map[string]int{} // the index of each queue in all
	for _, q := range slices.Concat(changedQueues, presentQueues) {
		place, isListed := places[q.Name]
		if !isListed {
			place = len(all)
			places[q.Name] = place
			all = append(all, diagnose.Queue{Name: q.Name, DeadLetterTopic: q.LetterTopic})
		}
		for _, topic := range q.Topics {
			all[place].Partitions = append(all[place].Partitions, diagnose.QueuePartition{Topic: topic})
		}
	}
	// LetterLoops searches from each queue in turn, and names that queue first in Affected. The changed queues come first in all,
	// so a loop that is found from another queue has nothing to do with the change.
	isUnrelated := func(loop diagnose.Problem) bool {
		return !slices.ContainsFunc(changedQueues, func(q Queue) bool { return q.Name == loop.Affected[0] })
	}
	loops := slices.DeleteFunc(diagnose.LetterLoops(all), isUnrelated)
	return diagnose.Sentences(loops)
}

// Visible returns the queues that the user may see, as far as the brokers respond within a few seconds.
func Visible(ctx context.Context, client *kgo.Client) (all []Queue) {
	for _, q := range admin.VisibleQueues(ctx, client, admin.WarningPatience) {
		all = append(all, Queue{Name: q.Name, Topics: q.Topics(), LetterTopic: q.DeadLetterTopic})
	}
	return all
}

// WorkersWarning says that a queue with workers reads new topics only once a worker subscribes to them. A command cannot add the
// topics, because it would have to set the queue's start offsets, which brokers allow only for an empty group.
func WorkersWarning(queue string, topics []string) string {
	return fmt.Sprintf("queue %s has workers, so it reads %s only when one of them subscribes", queue, text.List(topics, maxNames))
}

// IsPaused reports whether a queue with these settings delivers nothing.
func IsPaused(settings admin.ConfigValues) bool { return settings.Text(groupconfig.Paused) == "true" }

// PauseWarning says that a queue is paused, and how to end that.
func PauseWarning(queue string) string {
	return fmt.Sprintf("queue %s is paused, and delivers nothing until you run: gracchus group resume %s", queue, text.ShellWord(queue))
}
