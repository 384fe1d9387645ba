package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/newtopic"
)

// sizeFields returns the fields that [request.newSize] reads. The dialogs for new queues and for new relay topics both create topics,
// and share this file.
func sizeFields() []field {
	return []field{
		{Name: "partitions", Label: "Partitions of each new topic", Type: "number", Example: "Default"},
		{Name: "replicas", Label: "Replicas of each new topic", Type: "number", Example: "Default"},
	}
}

// errSetTwice is the error for a setting that the user has entered both in its own field and among the other settings.
func errSetTwice(setting string) error {
	return errForm("The other settings have %s, which a field above sets already.", quote(setting))
}

// newStepSheet returns the table in which a preview lists the steps of a creation.
func newStepSheet() sheet { return newSheet("Step", "Name", "Value") }

// addNewTopics adds a row for each topic to a sheet from newStepSheet.
func (s *sheet) addNewTopics(topics ...newtopic.Planned) {
	for _, t := range topics {
		// The numbers are unknown if the user is not allowed to see the brokers' defaults. These two texts then stand in for them.
		facts := []string{"The brokers' number of partitions", "their number of replicas"}
		if t.Partitions > 0 {
			facts[0] = counted(int64(t.Partitions), "partition")
		}
		if t.Safety.Replicas > 0 {
			facts[1] = counted(int64(t.Safety.Replicas), "replica")
		}
		if t.LeadersOf != "" {
			facts = append(facts, "the leaders of "+t.LeadersOf)
		}
		if t.Kind != newtopic.Relay { // a relay topic's settings get rows of their own, from addSettings
			facts = append(facts, settingLines(t.Settings)...)
		}
		s.add("Create "+string(t.Kind), t.Name, strings.Join(facts, ", "))
	}
}

// addSettings adds settings to the plan's sheet, which comes from newStepSheet, and to the action's log line.
func (p *plan) addSettings(settings map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		p.Sheet.add("Set", name, withHint(name, settings[name]))
	}
	p.details = append(p.details, "configuration", strings.Join(settingLines(settings), "\n"))
}

// settingLines returns settings as name=value, sorted.
func settingLines(settings map[string]string) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		all = append(all, name+"="+settings[name])
	}
	return all
}

// logSteps calls execute, which reports each step that it has done. logSteps adds these steps to the action's log line, so that
// the line says what was created even after a failure.
func (p *plan) logSteps(execute func(newtopic.Report) error) error {
	var steps []string
	err := execute(func(line string) { steps = append(steps, line) })
	p.details = append(p.details, "steps", strings.Join(steps, "; "))
	return err
}
