package declared

import (
	"cmp"

	"github.com/gracchus-mq/gracchus/admin/queues"
)

// A queue can give some of its topics priority over others. Each broker applies the priority only among the partitions that it leads,
// so these topics need the same leaders. This file plans the leaders of such topics if they are new.

// leaderModels maps each new topic of a queue with a priority to its model: the topic whose partition leaders it must share.
//
// For example, one queue reads the new topics a and b, and a second queue reads b and the new topic c. The first queue makes a the
// model of b. The second queue would make b the model of c. But b has a model itself, so c gets the model a too.
func (p *planner) leaderModels() map[string]string {
	models := map[string]string{}
	isModel := map[string]bool{}
	// A topic is placed if its leaders are already decided.
	isPlaced := func(topic string) bool { return p.exists(topic) || isModel[topic] || models[topic] != "" }
	for name, q := range sorted(p.file.queues) {
		// LeaderModel picks the queue's most urgent placed topic, or else its first topic by name. Earlier queues in this loop
		// may have placed some of the topics.
		candidate := q.asPlanned(name).LeaderModel(isPlaced)
		if candidate == "" {
			continue
		}
		model := cmp.Or(models[candidate], candidate) // if an earlier queue has given the candidate a model, use that one
		// From here on the model counts as placed, so the loop below does not make it its own model.
		isModel[model] = true
		for _, topic := range q.topics {
			if !isPlaced(topic) {
				models[topic] = model
			}
		}
	}
	return models
}

// leaders returns the partition leaders that the topics will have after the plan, as far as they can be known. A new topic
// gets the leaders of the topic that its field LeadersOf names.
func (p *planner) leaders(topics []string) map[string][]int32 {
	leaders := map[string][]int32{}
	for _, name := range topics {
		leaders[name] = p.cluster.topics[name].leaders
	}
	for _, t := range p.NewTopics {
		if _, isRead := leaders[t.Name]; isRead {
			leaders[t.Name] = queues.LeadersLike(p.cluster.topics[t.LeadersOf].leaders, t.Partitions)
		}
	}
	return leaders
}
