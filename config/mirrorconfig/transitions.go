package mirrorconfig

import (
	"fmt"
	"slices"
)

// Actor is who asks for another state.
type Actor int

const (
	Client     Actor = iota // a command, with IncrementalAlterConfigs
	Controller              // the controller, when all leaders have stopped copying
	Restore                 // the restore of a backup
)

// transition is one row of the table below. It allows the actor "by" to ask for the state "asked", if the topic is in one of the
// states in "from". The topic normally gets that state, but apply may choose another one.
type transition struct {
	by    Actor
	from  []State
	asked State
	// needsFeature means that all brokers must have the feature mirror.version.
	needsFeature bool
	// apply gets the topic with its new state, and changes the other settings that go with the transition.
	apply func(t Topic, c change) (Topic, error)
}

// change has a topic as it is before a transition, and as the actor wants it to be.
type change struct{ before, wanted Topic }

// transitions has every change of state. Only the three rows marked DELETES can make a mirror delete records.
var transitions = []transition{
	// DELETES the records below the source's log start offset, for as long as the topic follows, as in any newly created copy.
	// If the mirror has a retention of its own, that retention applies instead (see AppliesRetention).
	{by: Client, from: []State{NoState, Promoted, Fenced}, asked: Following, needsFeature: true, apply: follow},

	// DELETES the records at and above the forks, which the client names for partitions with records that the source lacks.
	{by: Client, from: []State{Following}, asked: Discarding, needsFeature: true, apply: discardFromForks},
	{by: Client, from: []State{Discarding}, asked: Following, needsFeature: true, apply: followAfterDiscard},

	{by: Client, from: []State{Following}, asked: DrillStarting, needsFeature: true, apply: setStateOnly},
	{by: Controller, from: []State{DrillStarting}, asked: Drill, apply: storeEnds},
	{by: Client, from: []State{Drill}, asked: DrillStarting, apply: ignoreRequest}, // a repeated command finds the drill begun
	// DELETES the records that were written in the drill: those after the copied ones (Topic.Ends).
	{by: Client, from: []State{Drill}, asked: DrillEnding, needsFeature: true, apply: discardFromEnds},
	{by: Client, from: []State{DrillEnding}, asked: Following, needsFeature: true, apply: followAfterDrill},
	{by: Client, from: []State{Drill}, asked: Promoted, apply: setStateOnly}, // a fail-over keeps the records of the drill

	{by: Client, from: []State{Following, Discarding, DrillStarting, DrillEnding}, asked: Stopping, apply: dropForks},
	{by: Controller, from: []State{Stopping}, asked: Promoted, apply: storeEnds},
	{by: Client, from: []State{Promoted}, asked: Stopping, apply: ignoreRequest}, // a repeated command finds the topic promoted
	{by: Client, from: []State{Promoted}, asked: NoState, apply: setStateOnly},   // before the cluster moves to Apache Kafka

	{by: Client, from: []State{NoState, Promoted}, asked: Fenced, needsFeature: true, apply: fence},
	{by: Client, from: []State{Fenced}, asked: NoState, apply: unfence}, // the result is NoState or Promoted, as before the fence

	// The forks and ends of a backup are outdated. The leaders compare their logs with the source's again.
	{by: Restore, from: []State{Discarding, DrillStarting, Drill, DrillEnding}, asked: Following, apply: dropForksAndEnds},
}

// Transition returns the topic after an actor has asked for a change, and whether all brokers need mirror.version for it. It
// refuses a change of state that the table does not list. It also refuses a change of any setting that the transition itself does
// not make. With an error, it returns the unchanged topic.
func Transition(by Actor, before, wanted Topic) (next Topic, needsFeature bool, err error) {
	next = before
	// A topic that is no longer a copy may leave its mirror. It then loses all settings of the mirror but its state.
	leavesMirror := before.Mirror != "" && wanted.Mirror == ""
	if leavesMirror && !before.State.IsCopy() {
		next = Topic{State: before.State, StateBeforeFence: before.StateBeforeFence}
	}
	if wanted.State != before.State {
		i := slices.IndexFunc(transitions, func(row transition) bool {
			return row.by == by && row.asked == wanted.State && slices.Contains(row.from, before.State)
		})
		if i < 0 {
			return before, false, &SettingError{TopicState}
		}
		next.State = wanted.State
		needsFeature = transitions[i].needsFeature
		next, err = transitions[i].apply(next, change{before: before, wanted: wanted})
		if err != nil {
			return before, false, err
		}
	}
	if err := checkOtherSettings(before, wanted, next); err != nil {
		return before, false, err
	}
	return next, needsFeature, nil
}

// checkOtherSettings keeps an actor from changing settings freely. For each one but the state, it must ask for the old value, or for
// the value that the transition has produced.
func checkOtherSettings(before, wanted, next Topic) error {
	old := before.settings()
	result := next.settings()
	for name, value := range wanted.settings() {
		if name != TopicState && value != old[name] && value != result[name] {
			return &SettingError{name}
		}
	}
	return nil
}

// Restored returns the topic as a restore creates it from a backup.
func (t Topic) Restored() Topic {
	wanted := t
	wanted.State = Following
	next, _, _ := Transition(Restore, t, wanted) // for most states there is no transition, and the topic stays as it is
	return next
}

// SettingError means that only a mirror can make this change of a setting.
type SettingError struct{ Name string }

func (e *SettingError) Error() string {
	return fmt.Sprintf("Only a mirror sets %s. Use gracchus mirror create, follow, drill, promote or failover.", e.Name)
}
