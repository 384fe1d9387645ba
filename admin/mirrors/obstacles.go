package mirrors

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Obstacle is something that keeps a command from going on. Subject names the topic, partition or group that it is about.
type Obstacle struct {
	Subject, Reason string
	Lasting         bool // waiting will not help
}

// Obstacles is an error. Its text has a line for each reason, such as "orders, payments: REASON".
type Obstacles []Obstacle

func (all Obstacles) Error() string { return strings.Join(all.Lines(), "\n") }

// Err returns nil if there is no obstacle.
func (all Obstacles) Err() error {
	if len(all) == 0 {
		return nil
	}
	return all
}

// Lines returns one line for each distinct reason, with its subjects. It lists at most ten reasons, and ten subjects for each.
func (all Obstacles) Lines() (lines []string) {
	const listed = 10
	var reasons []string
	subjects := map[string][]string{}
	for _, o := range all {
		if subjects[o.Reason] == nil {
			reasons = append(reasons, o.Reason)
		}
		subjects[o.Reason] = append(subjects[o.Reason], o.Subject)
	}
	for _, reason := range reasons[:min(len(reasons), listed)] {
		lines = append(lines, text.List(subjects[reason], listed)+": "+reason)
	}
	if len(reasons) > listed {
		lines = append(lines, fmt.Sprintf("and %d more; see gracchus mirror describe --json", len(reasons)-listed))
	}
	return lines
}

func (all *Obstacles) add(subject, format string, args ...any) {
	*all = append(*all, Obstacle{Subject: subject, Reason: fmt.Sprintf(format, args...)})
}

func (all *Obstacles) addLasting(subject, format string, args ...any) {
	*all = append(*all, Obstacle{Subject: subject, Reason: fmt.Sprintf(format, args...), Lasting: true})
}

// addState adds an obstacle for a topic or partition in an unwanted state. reason may be empty.
func (all *Obstacles) addState(subject string, state mirrorstatus.State, reason string) {
	*all = append(*all, Obstacle{
		Subject: subject,
		Reason:  strings.TrimSuffix(string(state)+": "+reason, ": "), // only the state, if reason is empty
		Lasting: state.NeedsOperator(),
	})
}

// Lasting returns the obstacles that need an operator.
func (all Obstacles) Lasting() Obstacles {
	return slices.DeleteFunc(slices.Clone(all), func(o Obstacle) bool { return !o.Lasting })
}
