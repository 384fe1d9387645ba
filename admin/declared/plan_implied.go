package declared

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// A file implies these topics: a queue's dead letter topic, and the failed topic and the check topic of a relay topic. The failed topic
// gets the records that cannot be forwarded. The check topic gets reminders of records that their producer has neither committed nor
// rolled back.
//
// The "sources" of an implied topic are the topics whose records it gets. A new implied topic is made as durable as its sources.

// impliedTopics returns the names of the implied topics, each with its sources. Relay topics come first among the sources.
func (p *planner) impliedTopics() map[string][]string {
	sources := map[string][]string{}
	for name, t := range sorted(p.file.topics) {
		for _, implied := range []string{t.outputTopics[relayconfig.FailedTopic], t.outputTopics[relayconfig.CheckTopic]} {
			sources[implied] = append(sources[implied], name)
		}
	}
	for _, q := range sorted(p.file.queues) {
		sources[q.deadLetterTopic()] = append(sources[q.deadLetterTopic()], q.topics...)
	}
	delete(sources, "") // an empty setting implies no topic
	return sources
}

// wantedTopics returns the file's topics, and the implied topics that must be created or changed. NewPlan stores them in p.wanted.
func (p *planner) wantedTopics() map[string]topic {
	wanted := maps.Clone(p.file.topics)
	for name, sources := range p.impliedTopics() {
		if _, declared := wanted[name]; !declared && !p.exists(name) {
			wanted[name] = p.newImpliedTopic(name, sources)
		}
	}
	// Each dead letter topic, also an existing one, needs the setting TopicEnable, which lets it accept dead letters. If the file
	// turns that setting off, its value wins here, and checkLetterTopic refuses the plan. An existing topic that the file does not
	// declare gets an entry with just this setting. It keeps its other settings: the plan deletes only those of declared topics.
	for _, q := range p.file.queues {
		if name := q.deadLetterTopic(); name != "" {
			t := wanted[name]
			t.config = merged(map[string]string{groupconfig.TopicEnable: "true"}, t.config)
			wanted[name] = t
		}
	}
	return wanted
}

const unknownReplicas = 0

// inheritedSettings returns the settings that make a new topic as durable as source. It lowers min.insync.replicas to the new topic's
// number of replicas, unless that is unknownReplicas.
func inheritedSettings(name string, source targettopic.Topic, replicas int) map[string]string {
	source.Replicas = replicas
	return newtopic.AsSafeAs(name, source, newtopic.DefaultSize).Settings
}

// newImpliedTopic returns the definition of an implied topic that does not exist. It gets the highest number of replicas among its
// sources, and the safest of their values for each durability setting, such as min.insync.replicas.
func (p *planner) newImpliedTopic(name string, sources []string) topic {
	safest := targettopic.Strongest(p.plannedDurability(sources, nil), sources)
	hasReplicaCount := func(source string) bool { return p.exists(source) || p.file.topics[source].replicas > 0 }
	if slices.ContainsFunc(sources, hasReplicaCount) {
		return topic{replicas: safest.Replicas, config: inheritedSettings(name, safest, safest.Replicas)}
	}
	// All sources are new, and get the brokers' default number of replicas. So does the implied topic.
	isOfRelay := len(sources) > 0 && relayconfig.Enabled(p.file.topics[sources[0]].config)
	if isOfRelay {
		// Give the topic the same settings as "gracchus relay" would. That command does not know the default number of replicas.
		return topic{config: inheritedSettings(name, safest, unknownReplicas)}
	}
	return topic{config: inheritedSettings(name, safest, safest.Replicas)}
}

// plannedDurability returns the replicas and the durability settings that the named topics will have after the plan. A new topic that
// the file only implies is looked up in definitions, which may be nil. If it is not there, it has the brokers' defaults.
func (p *planner) plannedDurability(names []string, definitions map[string]topic) map[string]targettopic.Topic {
	brokerDefaults := map[string]string{} // as far as the existing topics show them
	for _, name := range names {
		maps.Copy(brokerDefaults, durabilityDefaults(p.cluster.topics[name]))
	}
	all := map[string]targettopic.Topic{}
	for _, name := range names {
		present, exists := p.cluster.topics[name]
		t, declared := p.file.topics[name]
		switch {
		case exists && !declared: // it keeps its settings
			t.config = ownValues(present.config)
		case !exists && !declared:
			t = definitions[name]
		}
		// These values apply where t sets none.
		var defaults map[string]string
		var defaultReplicas int
		if exists {
			defaults = durabilityDefaults(present)
			defaultReplicas = present.replicas
		} else {
			defaults = brokerDefaults
			defaultReplicas = max(p.cluster.topicDefaults.Replicas, unknownReplicas) // a negative default counts as unknown
		}
		all[name] = targettopic.Topic{Replicas: cmp.Or(t.replicas, defaultReplicas), Settings: merged(defaults, t.config), Overrides: t.config}
	}
	return all
}

// durabilityDefaults returns the brokers' defaults of the durability settings, as far as an existing topic shows them.
func durabilityDefaults(t presentTopic) map[string]string {
	defaults := map[string]string{}
	for _, setting := range settingsFromSources {
		if value := defaultOf(t.config[setting]); value != "" {
			defaults[setting] = value
		}
	}
	return defaults
}
