package config

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// mirrorProperties describes the settings gracchus.mirror.<mirror>.<key>, by their keys. They are not in the table of broker
// properties, because each mirror has names of its own.
var mirrorProperties = []property{
	{name: mirrorconfig.Topics, kind: kindString,
		doc: "The mirror copies the topics whose whole name matches this regular expression. " +
			"Without it, the mirror looks for no new topics."},
	{name: mirrorconfig.Groups, kind: kindString,
		doc: "The mirror copies the offsets of the groups, and the settings of the queues, whose whole name matches " +
			"this regular expression. The default is all groups."},
	{name: mirrorconfig.ACLs, kind: kindBool, // it is either true or absent; false is refused
		doc: "With true, the ACLs of all topics, groups and transactional ids become those of the source. " +
			"That is the only value, and only one mirror can have it. A switch deletes it."},
	// If the cluster at the source's address has another id, the mirror copies nothing.
	{name: mirrorconfig.ClusterID, kind: kindString, doc: "The id of the source. The mirror copies nothing from another cluster."},
	{name: mirrorconfig.ReplicationFactor, kind: kindShort, doc: "The number of replicas of the topics that the mirror creates."},
	{name: mirrorconfig.ConfigPrefix, kind: kindString, // stands for each key config.<topic setting>, such as config.retention.ms
		doc: "The topics of the mirror get this setting, whatever the source has. With retention.ms or retention.bytes, " +
			"they delete records by their own retention, and not when the source does."},
}

// mirrorNotes describes the settings gracchus.note.mirror.<mirror>.<key>, by their keys. Such a note records a fact about a mirror,
// beside its definition.
var mirrorNotes = []property{
	{name: mirrorconfig.ACLsNote, kind: kindString, own: true,
		doc: "With paused, a switch has turned the copy of ACLs off, and gracchus mirror follow turns it on again."},
	{name: "retention.ms", kind: kindString, own: true,
		doc: "The topics of the mirror get this retention for the time after the switch, if the source's is shorter. Only a migration sets it."},
	{name: "retention.bytes", kind: kindString, own: true,
		doc: "The topics of the mirror get this limit for the time after the switch, if the source's is lower. Only a migration sets it."},
}

// mirrorProperty returns the description of a setting of the cluster's mirrors, or nil.
func mirrorProperty(name string) *property {
	if name == mirrorconfig.OldProducerIDs {
		return &property{
			kind: kindLong,
			own:  true,
			doc:  "The number of producer ids that the cluster had handed out before its first mirror. The controller sets it.",
		}
	}
	if mirrorconfig.IsNote(name) {
		_, key := mirrorconfig.SplitNote(name)
		if i := slices.IndexFunc(mirrorNotes, func(p property) bool { return p.name == key }); i >= 0 {
			return &mirrorNotes[i]
		}
		return nil
	}
	_, key, _ := strings.Cut(strings.TrimPrefix(name, mirrorconfig.Prefix), ".") // drops the mirror's name
	for _, p := range mirrorProperties {
		// ConfigPrefix stands for many keys: it is followed by the name of a topic setting.
		if key == p.name || (p.name == mirrorconfig.ConfigPrefix && strings.HasPrefix(key, p.name)) {
			p.own = true // Kafka does not have it
			return &p
		}
	}
	return nil
}

// mirrorTopicDocs describes the two settings that a topic of a mirror has.
var mirrorTopicDocs = map[string]string{
	mirrorconfig.TopicMirror: "The mirror that the topic belongs to.",
	mirrorconfig.TopicState: "following, discarding, stopping, promoted, fenced, drill-starting, drill or drill-ending. " +
		"A topic takes writes only if it is promoted or in the state drill. Deleting the setting removes a fence.",
}

// describeMirror lists the mirror settings that a topic has. They are shown as read-only, so that tools do not copy them to other
// topics. IncrementalAlterConfigs can still change the state.
//
// overrides has the topic's own settings. names has the settings that the client has asked for. An empty list asks for all.
func describeMirror(overrides map[string]string, names []string) (entries []Entry) {
	for name, doc := range mirrorTopicDocs {
		if value, set := overrides[name]; set && (len(names) == 0 || slices.Contains(names, name)) {
			synonym := Synonym{Name: name, Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig}
			e := Entry{Name: name, Value: value, ReadOnly: true, Type: kmsg.ConfigTypeString, Doc: doc, Synonyms: []Synonym{synonym}}
			entries = append(entries, e.finish())
		}
	}
	return entries
}
