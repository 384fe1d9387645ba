package declared

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// planTopics plans the creation of the wanted topics that are missing, and the changes of those that exist. p.wanted has the topics
// that the file declares or implies.
func (p *planner) planTopics() {
	models := p.leaderModels()
	byMetricName := map[string]string{}
	var colocated, relays []NewTopic
	for name, t := range sorted(p.wanted) {
		for _, target := range sorted(t.outputTopics) { // only a relay topic has these
			p.checkReference(t.line, "relay topic "+name, target)
		}
		if p.exists(name) {
			p.planTopicChange(name, t)
			continue
		}
		p.claimMetricName(byMetricName, name, t)
		created := NewTopic{
			Name:         name,
			Relay:        relayconfig.Enabled(t.config),
			Partitions:   t.partitions,
			Replicas:     t.replicas,
			LeadersOf:    models[name],
			Settings:     compare(admin.ConfigValues{}, t.config, t.managesSetting), // nothing is present, so all settings are changes
			OutputTopics: slices.Sorted(maps.Values(t.outputTopics)),                // the topics that must exist first
		}
		p.warnAbout("topic", name, p.cluster.topicDefaults.CreationWarnings(name, t.replicas, t.config)...)
		switch {
		case created.Relay:
			relays = append(relays, created)
		case created.LeadersOf != "":
			colocated = append(colocated, created)
		default:
			p.NewTopics = append(p.NewTopics, created)
		}
	}
	// Create each topic after those that it needs: a colocated topic after its model, and a relay topic after its targets.
	p.NewTopics = slices.Concat(p.NewTopics, colocated, relays)
}

// claimMetricName checks a new topic against the earlier new topics in byMetricName, and adds it there. Topics whose names differ only
// in . and _ would share their metric names, so brokers refuse the second one. They notice that only once the first one exists.
func (p *planner) claimMetricName(byMetricName map[string]string, name string, t topic) {
	metricName := strings.ReplaceAll(name, ".", "_")
	if other := byMetricName[metricName]; other != "" {
		p.refuse(max(t.line, p.wanted[other].line), "the topics %s and %s differ only in . and _, which brokers refuse; rename one",
			other, name)
	}
	byMetricName[metricName] = name
}

func (p *planner) exists(topic string) bool {
	_, exists := p.cluster.topics[topic]
	return exists
}

// checkReference refuses a reference from a queue or a relay topic, which referrer describes, to a topic that it cannot use. A
// missing topic is refused instead of created, because its name may be misspelt.
func (p *planner) checkReference(line int, referrer, name string) {
	switch t, planned := p.wanted[name]; {
	case protocol.IsOwnTopic(name):
		p.refuse(line, "%s names topic %s, which belongs to the brokers; name an ordinary topic", referrer, name)
	case !planned && !p.exists(name):
		p.refuse(line, "%s names topic %s, which does not exist; correct the name, or add it to topics", referrer, name)
	case relayconfig.Enabled(t.config) || p.cluster.topics[name].isRelay():
		p.refuse(line, "%s names the relay topic %s; name an ordinary topic", referrer, name)
	}
}

// warnOfRestore names the topics that were restored from a backup, and still wait for a decision of the operator.
func (p *planner) warnOfRestore() {
	var waiting []string
	for name, t := range sorted(p.cluster.topics) {
		if len(t.restored.Pending) > 0 {
			waiting = append(waiting, name)
		}
	}
	if len(waiting) > 0 {
		p.warn("a restore waits for your decision on %s; see gracchus restore --pending", text.List(waiting, maxNames))
	}
}
