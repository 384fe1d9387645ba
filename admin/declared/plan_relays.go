package declared

import (
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// reviewRelays adds warnings about the relay topics that the plan creates or changes.
func (p *planner) reviewRelays() {
	for _, t := range p.NewTopics {
		if t.Relay {
			p.reviewRelay(t.Name, t.Settings)
		}
	}
	for _, t := range p.Topics {
		if t.Relay && len(t.Settings) > 0 { // Settings has only those that change
			p.reviewRelay(t.Name, t.Settings)
		}
	}
}

// reviewRelay warns of newly set targets that are less safe than the relay topic, and of routes that look like mistakes.
func (p *planner) reviewRelay(name string, changed Settings) {
	settings, err := relayconfig.Parse(p.wanted[name].config) // all settings that the user's file declares
	if err != nil {
		return // this cannot happen: such a file is refused when it is read
	}
	set, _ := changed.Split() // removed settings name no target
	targets := relays.TargetsIn(set, settings)
	durability := p.plannedDurability(append([]string{name}, targets...), p.wanted)
	p.warnAbout("relay topic", name, relays.SafetyWarnings(name, targets, durability)...)
	p.warnAbout("relay topic", name, relays.RouteWarnings(name, settings)...)
}
