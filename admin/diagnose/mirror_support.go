package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// MirrorSupport has the facts for finding brokers that are too old for the cluster's mirrors. A topic's mirror state (package
// mirrorconfig) says, for example, that it is a copy, fenced or promoted. A broker needs a certain level of the feature
// mirror.version for each state.
type MirrorSupport struct {
	Levels map[int32]int16 // by broker; 0 if it lacks the feature
	// States has the topics with the setting gracchus.mirror.state. A state can be HiddenMirrorState.
	States map[string]mirrorconfig.State
	// OwnRetention has the mirrors that keep records which their sources delete.
	OwnRetention []string
}

// HiddenMirrorState stands for a state that is unknown: no broker has the feature, and such brokers hide the setting's value.
const HiddenMirrorState = mirrorconfig.NoState

// Problems returns one problem for each state that a broker does not support. Every broker matters, because any can become a
// leader or the controller.
func (s MirrorSupport) Problems() (all []Problem) {
	topics := map[mirrorconfig.State][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.States)) {
		topics[s.States[name]] = append(topics[s.States[name]], name)
	}
	for _, state := range slices.Sorted(maps.Keys(topics)) {
		// state.Level is the feature level that the state needs. It is 0 for HiddenMirrorState and Promoted. Use at least 1, so that
		// brokers without the feature are reported for these two states as well.
		featureLevel := max(state.Level(), 1)
		older := s.Below(featureLevel)
		if len(older) == 0 {
			continue
		}
		p := Problem{Level: Failure, Check: CheckMirrorUnsupported, Do: "Upgrade or stop these brokers."}
		brokers := BrokerNames(older)
		count := len(topics[state])
		switch state {
		case HiddenMirrorState: // probably after a downgrade, so the advice also says how to go back to an earlier release safely
			p.What = fmt.Sprintf("No broker has the feature mirror.version, and %s settings of a mirror. "+
				"A fenced topic or a copy takes writes again.",
				number(count, "topic has", "topics have"))
			p.Do = "Upgrade the brokers. Before you go back, delete the mirrors, replace each fence by an ACL, " +
				"and remove gracchus.mirror.state."
		case mirrorconfig.Promoted:
			p.Level = Warning
			p.What = fmt.Sprintf("The feature mirror.version is missing on %s, which cannot change the settings of %s.",
				brokers, number(count, "promoted topic", "promoted topics"))
			p.Do = "Upgrade these brokers. Or run gracchus mirror delete, and then gracchus config alter topic NAME " +
				"--delete-config gracchus.mirror.state."
		default:
			p.What = fmt.Sprintf("%s the state %s, but level %d of the feature mirror.version is missing on %s.",
				number(count, "topic has", "topics have"), state, featureLevel, brokers)
			if len(s.Below(1)) > 0 { // some broker lacks the feature entirely
				p.What += " A leader without the feature takes writes."
			}
		}
		all = append(all, p.affecting(topics[state]))
	}
	older := s.Below(mirrorconfig.OwnRetentionLevel)
	if len(older) > 0 && len(s.OwnRetention) > 0 {
		all = append(all, Problem{
			Level: Failure,
			Check: CheckMirrorUnsupported,
			Do:    "Upgrade or stop these brokers.",
			What: fmt.Sprintf("These mirrors have their own retention: %s. Level %d of the feature mirror.version is missing on "+
				"%s. Such a leader deletes the records that the source has deleted.",
				strings.Join(s.OwnRetention, ", "), mirrorconfig.OwnRetentionLevel, BrokerNames(older)),
		})
	}
	return all
}

// NoBrokerHasIt reports whether all brokers lack the feature.
func (s MirrorSupport) NoBrokerHasIt() bool {
	return len(s.Levels) > 0 && len(s.Below(1)) == len(s.Levels)
}

// Below returns the brokers whose level is lower than the given one, sorted by id.
func (s MirrorSupport) Below(level int16) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Levels)), func(id int32) bool { return s.Levels[id] >= level })
}
