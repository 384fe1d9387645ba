package diagnose

import (
	"fmt"
	"iter"

	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

const replicateInternalTopics = "Run gracchus cluster replicate-internal-topics --execute."

// InternalTopics finds internal topics that are less safe than the cluster allows. brokers is the number of brokers that run.
func InternalTopics(brokers int, partitions iter.Seq[Partition]) []Problem {
	allowed := internaltopic.Replicas(brokers)
	var fewReplicas, lowMinimum []string // topic names, repeated for each partition with that weakness
	for p := range partitions {
		if !protocol.IsOwnTopic(p.Topic) {
			continue
		}
		replicas := len(p.Replicas) - len(p.Adding)
		// Do not report a low min.insync.replicas that the topic inherits from the brokers: the operator has chosen it for the whole
		// cluster.
		followsDefault := internaltopic.InheritsMinInSync(p.Topic) && !p.OwnMinISR
		isMinimumKnown := p.MinISR > 0
		if replicas < allowed {
			fewReplicas = append(fewReplicas, p.Topic)
		} else if isMinimumKnown && !followsDefault && p.MinISR < internaltopic.MinInSync(replicas) {
			lowMinimum = append(lowMinimum, p.Topic)
		}
	}
	var problems []Problem
	report := func(topics []string, what string) {
		if len(topics) > 0 {
			subject := text.CountAs(len(topics), "internal topic has", "internal topics have")
			problem := Problem{Level: Warning, Check: CheckWeakInternalTopics, What: subject + " " + what, Do: replicateInternalTopics}
			problems = append(problems, problem.affecting(topics))
		}
	}
	report(lists.Distinct(fewReplicas), fmt.Sprintf("fewer than %d replicas, although %d brokers run.", allowed, brokers))
	report(lists.Distinct(lowMinimum), "min.insync.replicas=1, so one broker can acknowledge a commit alone, and lose it with its disk.")
	return problems
}
