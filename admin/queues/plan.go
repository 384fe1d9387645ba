package queues

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
)

// Plan has the steps that fulfil a [Wish]. The brokers have validated them.
type Plan struct {
	// Change has the wish's settings, and those that follow from them.
	Change admin.ConfigChange
	// Exists is false if the brokers have said that there is no such group.
	Exists bool
	// NewTopics are the topics of the queue that must be created. NewLetterTopic is nil unless the letter topic must be created too.
	NewTopics      []newtopic.Planned
	NewLetterTopic *newtopic.Planned
	// EnablesLetterTopic means that the letter topic exists, but needs a change of its settings before it accepts dead letters.
	EnablesLetterTopic bool
	admin.Review
	// UselessDeletions has a warning, by the name of the setting, for each setting that the wish deletes although it is not set.
	UselessDeletions map[string]string

	wish    Wish
	topics  []string           // the topics that the queue will read; empty unless a check needs them
	present admin.ConfigValues // the queue's settings before the change
	// earlySettings is the part of the change that Execute stores before it creates the queue. See planDefaults for the reasons.
	earlySettings []admin.Property
}

// Implied returns the settings that the plan adds to the wish. In Change.Set, they follow those of the wish.
func (p *Plan) Implied() []admin.Property { return p.Change.Set[len(p.wish.Set):] }

// IsWithin reports whether the plan does nothing beyond shown, an earlier plan for the same wish that the user has seen.
func (p *Plan) IsWithin(shown *Plan) bool {
	switch {
	case p.Exists != shown.Exists, !slices.Equal(p.Change.Set, shown.Change.Set):
		return false
	case p.Dangerous && !shown.Dangerous:
		return false
	case p.NewLetterTopic != nil && shown.NewLetterTopic == nil:
		return false
	case p.EnablesLetterTopic && !shown.EnablesLetterTopic:
		return false
	}
	return newtopic.AreAmong(p.NewTopics, shown.NewTopics)
}

// Value returns the value of a setting after the change, or "" if that is not known.
func (p *Plan) Value(name string) string {
	for _, set := range p.Change.Set {
		if set.Name == name {
			return strings.TrimSpace(set.Value)
		}
	}
	if slices.Contains(p.Change.Remove, name) {
		value, _ := p.present[name].Default(p.Change.Resource)
		return value
	}
	return strings.TrimSpace(p.present.Text(name))
}
