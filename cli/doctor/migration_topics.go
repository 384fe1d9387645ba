package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// examineTopics looks at replicas and at the configurations of topics.
func (m *migration) examineTopics() {
	running := m.facts.Running
	var partitions []diagnose.Partition
	topics := 0
	m.children(zkmeta.TopicsPath, func(name string, data []byte) {
		topics++
		assignment, err := zkmeta.DecodeTopicAssignment(name, data)
		if err != nil {
			m.facts.TopicsRefused = appendFindings(m.facts.TopicsRefused, name, err.Error())
			return
		}
		minimum := m.examineTopicConfig(name)
		for _, number := range slices.Sorted(maps.Keys(assignment.Partitions)) {
			partitions = append(partitions, m.partition(name, number, assignment.Partitions[number], minimum, running))
		}
	})
	if len(running) > 0 { // in a stopped cluster, all replicas would be reported as offline
		good := fmt.Sprintf("All replicas of %s in %s are in sync.", text.Count(len(partitions), "partition"), text.Count(topics, "topic"))
		m.add(diagnose.Partitions(running, slices.Values(partitions)), good)
	}
}

// partition describes a partition from its znodes. minimum is its min.insync.replicas. If the partition is being reassigned,
// that is also added to m.facts.
func (m *migration) partition(topic string, number int32, r zkmeta.ReplicaAssignment, minimum int, running []int32) diagnose.Partition {
	p := diagnose.Partition{Topic: topic, ID: number, Leader: zkmeta.NoLeader, Replicas: r.Replicas, Adding: r.Adding, MinISR: minimum}
	tp := protocol.TopicPartition{Topic: topic, Partition: number}
	if s, err := zkmeta.DecodePartitionState(tp, m.znodes[zkmeta.PartitionStatePath(tp)]); err == nil {
		p.Leader = s.Leader
		p.ISR = s.ISR
	}
	for _, id := range r.Replicas {
		if !slices.Contains(running, id) {
			p.Offline = append(p.Offline, id)
		}
	}
	if r.Reassigning() {
		m.facts.Reassigning = append(m.facts.Reassigning, fmt.Sprintf("%s-%d", topic, number))
	}
	return p
}

// examineTopicConfig records what matters in the configuration of a topic. It returns the topic's min.insync.replicas, or 0 if
// the configuration is invalid.
func (m *migration) examineTopicConfig(topic string) int {
	entity := zkmeta.TopicConfig(topic)
	values, err := zkmeta.DecodeConfig(entity, m.znodes[entity.Path()])
	if err == nil {
		err = config.CheckTopicValues(values)
	}
	if err != nil {
		m.facts.TopicsRefused = appendFindings(m.facts.TopicsRefused, topic, err.Error())
		return 0
	}
	if relayconfig.Enabled(values) {
		m.relays = append(m.relays, topic)
	}
	switch state := mirrorconfig.StateOf(values); {
	case state == mirrorconfig.Promoted:
		m.promoted = append(m.promoted, topic)
	case !state.IsOrdinary(): // a mirror still controls the topic
		m.following = append(m.following, topic)
	}
	const deadLetterSetting = groupconfig.TopicEnable
	if _, isSet := values[deadLetterSetting]; isSet {
		m.deadLetterTopics = append(m.deadLetterTopics, topic)
	}
	if slices.ContainsFunc(diagnose.NewerTopicSettings, func(name string) bool { return values[name] != "" }) {
		m.newerTopics = append(m.newerTopics, topic)
	}
	cfg := m.cfg.Settings.Topic(values)
	if cfg.RemoteStorage && dynconfig.CanBeTiered(topic) {
		t := &m.facts.Tiered
		t.Topics = append(t.Topics, topic)
		if cfg.Compact {
			t.Compacted = append(t.Compacted, topic)
		}
	}
	// Some topic settings have no effect in Gracchus. If the topic depends on such a setting, the topic is refused. The other such
	// settings are only listed as ignored.
	essential, dispensable := config.TopicValuesWithoutEffect(values)
	m.facts.TopicsRefused = appendFindings(m.facts.TopicsRefused, topic, essential...)
	for _, name := range dispensable {
		m.ignoredTopicSettings[name] = true
	}
	return int(cfg.MinInsyncReplicas)
}
