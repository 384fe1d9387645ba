package diagnose

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// PriorityProblems finds the topics of a queue whose priority does not work on some brokers. The setting TopicPriority lists
// topics whose records are delivered first, the most urgent one first. Unlisted topics come last.
//
// A broker applies the priority only among the partitions that it leads. Each broker that leads a partition of a topic with a
// lower priority must therefore also lead one of every topic with a higher priority.
func PriorityProblems(q *Queue) (problems []Problem) {
	leaders := map[string]map[int32]bool{} // by topic: the brokers that lead its partitions
	for _, p := range q.Partitions {
		if p.Leader < 0 {
			return nil // another check reports this, and the next leader is unknown
		}
		if leaders[p.Topic] == nil {
			leaders[p.Topic] = map[int32]bool{}
		}
		leaders[p.Topic][p.Leader] = true
	}
	for _, topic := range groupconfig.SplitList(q.Settings[groupconfig.TopicPriority]) {
		topicLeaders, queueReadsTopic := leaders[topic]
		if !queueReadsTopic {
			continue
		}
		delete(leaders, topic)  // only topics with a lower priority are left
		var partitions []string // those with a lower priority whose leader leads no partition of topic
		for _, p := range q.Partitions {
			_, hasLowerPriority := leaders[p.Topic]
			if hasLowerPriority && !topicLeaders[p.Leader] {
				partitions = append(partitions, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
			}
		}
		if len(partitions) == 0 {
			continue
		}
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckQueuePriority,
			What: fmt.Sprintf("In queue %s, the jobs of topic %s do not come before those of %s, because the topics have different leaders.",
				q.Name, topic, number(len(partitions), "partition", "partitions")),
			Do: fmt.Sprintf("Let a leader of %s (broker %s) lead each partition of the later topics: "+
				"gracchus topic move TOPIC --partition N --to BROKERS "+
				"makes the first broker the leader. If a broker has restarted, run gracchus topic elect first.",
				topic, text.Join(slices.Sorted(maps.Keys(topicLeaders)), " or ")),
		}.affecting(partitions))
	}
	return problems
}
