package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/internal/lists"
)

// This file orders the changes of topics and queues. A relay topic depends on its targets, and a colocated topic on its model
// (NewTopic.LeadersOf).

func (p *Plan) resourceSteps() []Step {
	// The steps, in the order in which they are taken.
	var (
		independent    Step // topics without dependencies; settings of ordinary topics and streams groups
		colocatedEarly Step // colocated dead letter topics
		queues         Step // the settings of queues, which need their dead letter topics
		// Added partitions, and the new topics that queues read. Workers begin to read them at once, so the queues must have
		// their settings by then.
		growth        Step
		colocatedLate Step // the other colocated topics, once their models have all partitions
		// New relay topics and the settings of relay topics come after their targets. They also come after the added
		// partitions: a relay topic cannot get more partitions once it remembers ids for deduplication, which a setting turns on.
		relays Step
		starts Step // the queues' start offsets, once all partitions exist
	)
	// beforeQueues has the dead letter topics and their models. They must exist before the step queues, even if a queue reads them.
	beforeQueues, readByQueues := p.topicsOfQueues()
	for _, t := range p.NewTopics {
		step := &independent
		switch {
		case t.Relay:
			step = &relays
		case t.LeadersOf != "" && beforeQueues[t.Name]:
			step = &colocatedEarly
		case t.LeadersOf != "":
			step = &colocatedLate
		case readByQueues[t.Name] && !beforeQueues[t.Name]:
			step = &growth
		}
		step.NewTopics = append(step.NewTopics, t)
	}
	for _, t := range p.Topics {
		if t.Grows() {
			growth.Partitions = append(growth.Partitions, t)
		}
		switch {
		case len(t.Settings) == 0:
		case t.Relay:
			relays.Settings = append(relays.Settings, t)
		default:
			independent.Settings = append(independent.Settings, t)
		}
	}
	independent.Streams = p.Streams
	queues.Queues = lists.Filter(p.Queues, func(q QueueChange) bool { return len(q.Settings) > 0 })
	starts.Starts = lists.Filter(p.Queues, func(q QueueChange) bool { return len(q.AddTopics) > 0 })

	steps := withoutEmpty(independent, colocatedEarly, queues, growth, colocatedLate, relays, starts)
	if len(p.Quotas) == 0 {
		return steps
	}
	if len(steps) == 0 {
		steps = []Step{{}}
	}
	// Quotas come last, so that a new controller_mutation_rate does not slow down this run.
	steps[len(steps)-1].Quotas = orderQuotas(p.Quotas)
	return steps
}

func withoutEmpty(steps ...Step) []Step { return slices.DeleteFunc(steps, Step.isEmpty) }

// topicsOfQueues returns two sets of topics for the queues that change. beforeQueues has the topics that must exist before the
// queues get their settings: the dead letter topics and their models.
func (p *Plan) topicsOfQueues() (beforeQueues, readByQueues map[string]bool) {
	beforeQueues = map[string]bool{}
	readByQueues = map[string]bool{}
	for _, change := range p.Queues {
		q := p.file.queues[change.Name]
		beforeQueues[q.deadLetterTopic()] = true
		for _, topic := range q.topics {
			readByQueues[topic] = true
		}
	}
	for _, t := range p.NewTopics {
		if beforeQueues[t.Name] {
			beforeQueues[t.LeadersOf] = true
		}
	}
	return beforeQueues, readByQueues
}
