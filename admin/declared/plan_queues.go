package declared

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func (p planner) planQueue(name string, q queue) {
	present := p.cluster.queues[name]
	if present.kind != "" && present.kind != admin.ShareGroup {
		p.refuse(q.line, "group %s exists, and is not a queue; choose another name", name)
		return
	}
	p.checkQueue(name, q)
	change := QueueChange{Name: name, New: present.kind == "", AddTopics: without(q.topics, present.topics), Start: q.settings().OffsetReset}
	for _, topic := range change.AddTopics {
		p.checkReference(q.line, "queue "+name, topic)
	}
	if present.hasWorkers && len(change.AddTopics) > 0 { // only a queue without workers takes start offsets
		p.warn("queue %s has workers, so it reads %s only when one of them subscribes", name, text.List(change.AddTopics, maxNames))
		change.AddTopics = nil
	}
	if others := without(present.topics, q.topics); len(others) > 0 {
		p.warn("queue %s also reads %s; gracchus group delete-offsets ends that", name, text.List(others, maxNames))
	}
	// An exported file repeats the brokers' defaults where they differ from those of a file. That is no change.
	defaults := queueDefaults(q.config[groupconfig.DeadLetterTopic])
	change.Settings = slices.DeleteFunc(compare(present.config, q.config, groupconfig.IsSetting), func(s SettingChange) bool {
		return s.Before == nil && (defaults[s.Name] != "" && hasValue(present.config[s.Name], *s.After) || groupconfig.TurnsOff(s.Name, *s.After))
	})
	for _, s := range change.Settings {
		if _, written := q.written[s.Name]; !written && s.After != nil {
			change.Defaults = append(change.Defaults, s.Name)
		}
	}
	if !change.New {
		set, remove := change.Settings.Split()
		change.Settings.markLosses(admin.DataLoss(kmsg.ConfigResourceTypeGroupConfig, present.config, set, remove))
	}
	if len(change.Settings)+len(change.AddTopics) > 0 {
		p.Queues = append(p.Queues, change)
	}
}

// checkQueue looks for settings that contradict each other.
func (p planner) checkQueue(name string, q queue) {
	settings := q.settings()
	if letters := settings.DeadLetterTopic; letters != "" {
		p.checkReference(q.line, "queue "+name, letters)
		if slices.Contains(q.topics, letters) {
			p.refuse(q.line, "queue %s would read its own dead letters; name another topic for them than %s", name, letters)
		}
		if t := p.wanted[letters]; !groupconfig.TakesDeadLetters(t.config) {
			p.refuse(t.line, "topic %s must take the dead letters of queue %s; remove its %s", letters, name, groupconfig.TopicEnable)
		}
	}
	if unread := without(settings.TopicPriority, q.topics); len(unread) > 0 {
		p.warn("the priority of queue %s names %s, which it does not read", name, text.List(unread, maxNames))
	}
	const setting = groupconfig.DeliveryLimit
	limit, _ := strconv.Atoi(cmp.Or(q.config[setting], defaultOf(p.cluster.queues[name].config[setting])))
	if waits := len(settings.Backoff); limit > 0 && waits >= limit {
		p.warn("queue %s gives a record up after %d deliveries, so it uses only %d of its %d waits; raise %s", name, limit, limit-1, waits, setting)
	}
}

// leaderModels returns the topic whose leaders each new topic of a queue with a priority gets. A broker orders only
// the jobs of the partitions that it leads.
func (p planner) leaderModels() map[string]string {
	models := map[string]string{} // "" for a topic that is a model itself
	isPlaced := func(topic string) bool {
		_, decided := models[topic]
		return decided || p.exists(topic)
	}
	for _, q := range sorted(p.file.queues) {
		if q.config[groupconfig.TopicPriority] == "" || len(q.topics) == 0 {
			continue
		}
		first := q.topics[max(slices.IndexFunc(q.topics, isPlaced), 0)]
		model := cmp.Or(models[first], first)
		models[model] = ""
		for _, topic := range q.topics {
			if !isPlaced(topic) {
				models[topic] = model
			}
		}
	}
	return models
}

// settings returns the parsed settings. Their numbers have the default bounds, and not those of the cluster.
func (q queue) settings() groupconfig.Queue {
	return groupconfig.DefaultBroker().Settings(q.config).Queue
}

// without returns the names that a sorted list lacks.
func without(names, sortedList []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sortedList, name)
		return found
	})
}
