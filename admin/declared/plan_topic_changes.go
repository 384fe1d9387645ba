package declared

import (
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// planTopicChange plans the changes that make an existing topic match t, its entry in the user's file. The file may also only imply
// the topic, as it does with a queue's dead letter topic.
func (p *planner) planTopicChange(name string, t topic) {
	present := p.cluster.topics[name]
	_, declared := p.file.topics[name]
	change := TopicChange{
		Name:             name,
		Relay:            relayconfig.Enabled(t.config),
		PartitionsBefore: present.partitions,
		Partitions:       max(t.partitions, present.partitions),
	}
	// An ordinary topic cannot become a relay topic, unless it was one until a restore from a backup lost its relay settings.
	wasRelay := present.restored.Waits(diagnose.LostRelay)
	switch {
	case present.isRelay() && !change.Relay && declared:
		p.refuse(t.line, "%s is a relay topic; move it to relays", name)
		return
	case change.Relay && !present.isRelay() && !wasRelay:
		p.refuse(t.line, "topic %s exists, and is not a relay topic; choose another name", name)
		return
	}
	p.checkSize(name, t, present)
	// If the file manages a setting and leaves it out, the setting is deleted. The file manages no settings of a topic that it only
	// implies. Nor does it if a mirror copies the topic and its settings.
	isMirrored := mirrorconfig.State(present.config.Text(mirrorconfig.TopicState)).IsCopy()
	isManaged := func(setting string) bool { return declared && !isMirrored && t.managesSetting(setting) }
	change.Settings = compare(present.config, t.config, isManaged)
	state := admin.ConfigState{Values: present.config, Replicas: present.replicas, OnReplicas: present.onReplicas}
	p.warnAbout("topic", name, change.Settings.review(admin.TopicResource(name), state)...)
	if len(change.Settings) > 0 || change.Partitions > present.partitions {
		p.Topics = append(p.Topics, change)
	}
}

// checkSize warns of more partitions, and refuses fewer partitions or another replication factor. In t, 0 means that the
// file leaves the number open.
func (p *planner) checkSize(name string, t topic, present presentTopic) {
	switch {
	case t.partitions > present.partitions:
		p.warnAbout("topic", name, admin.MorePartitionsWarning(name))
		p.warnAbout("topic", name, p.cluster.streamsWarnings[name]...)
	case t.partitions > 0 && t.partitions < present.partitions:
		p.refuse(t.line, "topic %s has %d partitions, and cannot get fewer; write partitions: %[2]d", name, present.partitions)
	}
	if t.replicas > 0 && t.replicas != present.replicas {
		p.refuse(t.line, "topic %s has %s; correct the file, or move the records first: "+
			"gracchus topic alter %[1]s --replication-factor %[3]d --execute",
			name, text.Count(present.replicas, "replica"), t.replicas)
	}
}

// managesSetting reports whether a setting is deleted if the topic's entry leaves it out. That holds for all that a file may declare,
// except groupconfig.TopicEnable. That setting lets a topic accept dead letters, and a queue in another file may need it.
func (t topic) managesSetting(setting string) bool {
	return isDeclarable(setting, relayconfig.Enabled(t.config)) && setting != groupconfig.TopicEnable
}

// isDeclarable reports whether a file is allowed to set a topic setting. ofRelay is true for a relay topic.
func isDeclarable(setting string, ofRelay bool) bool {
	if ofRelay {
		isFixed := relayconfig.Required()[setting] != "" // all relay topics have the same value, as with retention.ms
		return isTopicSetting(setting) && !isFixed
	}
	return isTopicSetting(setting) && !strings.HasPrefix(setting, relayconfig.Prefix)
}
