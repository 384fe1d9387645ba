package diagnose

import "fmt"

// RelaySteps says what to do about relay topics before Kafka replaces the brokers.
const RelaySteps = "Let producers write to the targets instead, wait until nothing is pending, and delete the relay topics. " +
	"Until then leave them out of MirrorMaker, because their targets have the records already."

// RelaysBeforeKafka returns what would not work if Kafka led the relay topics in names. reports has the leaders' reports on
// those of the topics for which they could be read.
func RelaysBeforeKafka(names []string, reports []RelayTopic) (all []Problem) {
	if len(names) == 0 {
		return nil
	}
	counted := map[string]bool{} // the topics for which every partition has reported its counts
	var pending, unknown []string
	for i := range reports {
		t := &reports[i]
		sum, uncounted := t.Total()
		counted[t.Name] = uncounted == 0 && len(t.Partitions) > 0
		// A record is pending until it has been forwarded.
		if sum.Pending() > 0 {
			pending = append(pending, fmt.Sprintf("%s (%d undecided, %d waiting, %d ready, %d unread)",
				t.Name, sum.Undecided, sum.Waiting, sum.Ready, sum.Unread))
		}
	}
	for _, name := range names {
		if !counted[name] {
			unknown = append(unknown, name)
		}
	}
	add := func(level Level, check Check, topics []string, what, do string) {
		if n := len(topics); n > 0 {
			all = append(all, Problem{
				Level: level,
				Check: check,
				What:  number(n, "relay topic has", "relay topics have") + " " + what,
				Do:    do,
			}.affecting(topics))
		}
	}
	add(Failure, CheckRelayPending, pending, "pending records. Kafka keeps them, but passes none on.",
		"Stop the producers of new records. Wait until timers are due and half messages are decided, or cancel them. "+
			"gracchus relay describe shows what is left.")
	add(Failure, CheckRelayUnknown, unknown, "partitions whose leaders do not say what is pending.",
		"Let brokers of Gracchus lead them, and repeat the check. gracchus relay describe says why there is no report.")
	add(Warning, CheckRelaySettings, names, "settings that Kafka does not know. It stores new records there without passing them on, "+
		"and refuses every change of the topic's configuration that keeps these settings.", RelaySteps)
	return all
}
