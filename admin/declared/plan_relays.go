package declared

import (
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// reviewRelays warns about the relay topics that the plan creates or changes.
func (p planner) reviewRelays() {
	for _, t := range p.NewTopics {
		if t.Relay {
			p.reviewRelay(t.Name, t.Settings)
		}
	}
	for _, t := range p.Topics {
		if t.Relay && len(t.Settings) > 0 {
			p.reviewRelay(t.Name, t.Settings)
		}
	}
}

func (p planner) reviewRelay(name string, changed Settings) {
	settings, err := relayconfig.Parse(p.wanted[name].config)
	if err != nil {
		return // Parse has refused such a file
	}
	set, _ := changed.Split()
	targets := relays.TargetsIn(set, settings)
	p.Warnings = append(p.Warnings, relays.SafetyWarnings(name, targets, p.safety(append([]string{name}, targets...)))...)
	p.Warnings = append(p.Warnings, relays.RouteWarnings(name, settings)...)
}
