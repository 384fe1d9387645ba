package diagnose

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// MirrorSupport has the facts for finding brokers that cannot serve the topics of mirrors, such as Kafka. A topic's mirror state
// (package mirrorconfig) says, for example, that it is a copy, fenced or promoted.
type MirrorSupport struct {
	Lacking []int32                       // the brokers without the feature mirror.version, sorted
	States  map[string]mirrorconfig.State // the topics with the setting gracchus.mirror.state
}

// Problems returns one problem for each state, if a broker lacks the feature. Every broker matters, because any can become a
// leader or the controller.
func (s MirrorSupport) Problems() (all []Problem) {
	if len(s.Lacking) == 0 {
		return nil
	}
	topics := map[mirrorconfig.State][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.States)) {
		topics[s.States[name]] = append(topics[s.States[name]], name)
	}
	for _, state := range slices.Sorted(maps.Keys(topics)) {
		all = append(all, s.problem(state, len(topics[state])).affecting(topics[state]))
	}
	return all
}

func (s MirrorSupport) problem(state mirrorconfig.State, topics int) Problem {
	brokers := BrokerNames(s.Lacking)
	if state == mirrorconfig.Promoted {
		return Problem{
			Level: Warning,
			Check: CheckMirrorUnsupported,
			What: fmt.Sprintf("The feature mirror.version is missing on %s, which cannot change the settings of %s.",
				brokers, number(topics, "promoted topic", "promoted topics")),
			Do: "Replace these brokers. Or run gracchus mirror delete, and then gracchus config alter topic NAME " +
				"--delete-config gracchus.mirror.state.",
		}
	}
	return Problem{
		Level: Failure,
		Check: CheckMirrorUnsupported,
		What: fmt.Sprintf("%s the state %s, but the feature mirror.version is missing on %s. A leader without the feature takes writes.",
			number(topics, "topic has", "topics have"), state, brokers),
		Do: "Replace or stop these brokers.",
	}
}
