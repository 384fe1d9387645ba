package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The type queue is an entry of the file, and a presentQueue is the group of the same name as the cluster has it now.

// planQueues plans each queue of the file. It also warns if the new settings would send dead letters round in a loop.
func (p *planner) planQueues() {
	var redirected, others []queues.Queue
	for name, q := range sorted(p.file.queues) {
		p.planQueue(name, q)
		if q.redirectsLetters(p.cluster.queues[name]) {
			redirected = append(redirected, q.asPlanned(name))
		} else {
			others = append(others, q.asPlanned(name))
		}
	}
	// A loop can pass through any queue of the cluster that the user may see. A queue of the file can thus be listed twice.
	// LoopWarnings then takes the topics of both entries, and the dead letter topic of the first one, which is the planned one.
	others = append(others, p.cluster.visibleQueues...)
	p.Warnings = append(p.Warnings, queues.LoopWarnings(redirected, others)...)
}

func (p *planner) planQueue(name string, q queue) {
	present := p.cluster.queues[name]
	if present.kind != "" && present.kind != admin.ShareGroup {
		p.refuse(q.line, "group %s exists, and is not a queue; choose another name", name)
		return
	}
	p.checkLetterTopic(name, q)
	change := QueueChange{Name: name, New: present.kind == "", AddTopics: without(q.topics, present.topics), Start: q.settings().OffsetReset}
	for _, topic := range change.AddTopics {
		p.checkReference(q.line, "queue "+name, topic)
	}
	change.Settings = p.queueSettings(name, q)
	p.reviewQueue(q, change)
	// A topic is added by setting the queue's start offsets in it. Brokers allow that only while the queue has no workers.
	if present.hasWorkers && len(change.AddTopics) > 0 {
		p.warnAbout("queue", name, queues.WorkersWarning(name, change.AddTopics))
		change.AddTopics = nil
	}
	if others := without(present.topics, q.topics); len(others) > 0 {
		p.warn("queue %s also reads %s; gracchus group delete-offsets ends that", name, text.List(others, maxNames))
	}
	if len(change.Settings)+len(change.AddTopics) > 0 {
		p.Queues = append(p.Queues, change)
	}
}

// checkLetterTopic refuses a dead letter topic that cannot work.
func (p *planner) checkLetterTopic(name string, q queue) {
	deadLetterTopic := q.deadLetterTopic()
	if deadLetterTopic == "" {
		return
	}
	p.checkReference(q.line, "queue "+name, deadLetterTopic)
	if err := q.asPlanned(name).CheckLetterTopic(); err != nil {
		p.refuse(q.line, "%w", err)
	}
	// p.wanted has TopicEnable=true for each dead letter topic, unless the file itself gives the topic another value.
	if t := p.wanted[deadLetterTopic]; !groupconfig.TakesDeadLetters(t.config) {
		p.refuse(t.line, "topic %s must take the dead letters of queue %s; remove its %s",
			deadLetterTopic, name, groupconfig.TopicEnable)
	}
}

// redirectsLetters reports whether the file changes the flow of a queue's dead letters. It does if the queue gets another dead letter
// topic. It also does if the queue reads a further topic, whose records can then become its dead letters.
func (q queue) redirectsLetters(present presentQueue) bool {
	if q.deadLetterTopic() == "" {
		return false
	}
	addsTopics := len(without(q.topics, present.topics)) > 0
	return addsTopics || !hasValue(present.config[groupconfig.DeadLetterTopic], q.deadLetterTopic())
}

// reviewQueue adds the same warnings that the queue commands give for such a change.
func (p *planner) reviewQueue(q queue, change QueueChange) {
	present := p.cluster.queues[change.Name]
	planned := q.asPlanned(change.Name)
	newValues, _ := change.Settings.Split()
	p.warnAbout("queue", change.Name, planned.UnreadTopicWarnings()...)
	// A queue can prefer some of its topics to others. That priority works only if the topics have the same leaders, because each
	// broker applies it only among the partitions that it leads.
	priorityIsAffected := admin.HasProperty(newValues, groupconfig.TopicPriority) || len(change.AddTopics) > 0
	if len(planned.Priority) > 0 && priorityIsAffected {
		p.warnAbout("queue", change.Name, planned.LeaderWarnings(p.leaders(q.topics))...)
	}
	if q.redirectsLetters(present) {
		durability := p.plannedDurability(append(slices.Clip(q.topics), planned.LetterTopic), p.wanted)
		p.warnAbout("queue", change.Name, planned.SafetyWarnings(durability)...)
	}
	if change.New && q.settings().Paused {
		p.warnAbout("queue", change.Name, queues.PauseWarning(change.Name))
	}
	if !change.New {
		warnings := change.Settings.review(admin.GroupResource(change.Name), admin.ConfigState{Values: present.config})
		p.warnAbout("queue", change.Name, warnings...)
	}
}

func (q queue) asPlanned(name string) queues.Queue {
	return queues.Queue{
		Name:        name,
		Topics:      q.topics,
		Priority:    groupconfig.SplitList(q.statedOrImplied[groupconfig.TopicPriority]),
		LetterTopic: q.deadLetterTopic(),
	}
}

// settings returns the parsed settings of the queue. Numbers are limited by the bounds of a broker with the default
// configuration, so they may differ from what this cluster would use.
func (q queue) settings() groupconfig.Queue {
	return groupconfig.DefaultBroker().Settings(q.statedOrImplied).Queue
}

func without(names, sortedList []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sortedList, name)
		return found
	})
}
