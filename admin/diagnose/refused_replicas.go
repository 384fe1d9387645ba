package diagnose

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// RefusedLog is a log with another topic's id, which keeps a broker from hosting a replica that is assigned to it.
type RefusedLog struct {
	Dir   string
	Owner string // the topic whose id the log has; "" if it no longer exists
}

// EarlierTopicAdvice says what to do with the log of an earlier topic of the same name. The broker cannot tell whether somebody
// has deleted that topic, or ZooKeeper has lost it.
const EarlierTopicAdvice = "If the earlier topic was deleted without this broker, as after gracchus cluster decommission, " +
	"stop the broker, move each such directory out of its log directories, and start it. " +
	"Only if ZooKeeper has lost its data and you want the old records, stop the broker and delete partition.metadata in the directory " +
	"instead. After a deletion, that would bring deleted records back."

// refusedReplicas returns one problem for the logs of earlier topics, and one for each topic that owns logs under another name.
func refusedReplicas(broker int32, logs []RefusedLog) []Problem {
	var byOwner causes[string]
	for _, log := range slices.SortedFunc(slices.Values(logs), func(a, b RefusedLog) int { return cmp.Compare(a.Dir, b.Dir) }) {
		byOwner.add(log.Owner, func() string { return log.Dir })
	}
	return byOwner.problems(func(owner string, total int) Problem {
		whose, do := "an earlier topic of the same name", EarlierTopicAdvice
		if owner != "" {
			whose = "the topic " + owner
			do = fmt.Sprintf("Stop the broker, change the topic in the name of each such directory to %s, and start the broker.", owner)
		}
		return Problem{
			Level: Warning,
			Check: CheckRefusedReplicas,
			What: fmt.Sprintf("Broker %d refuses %s, because %s to %s. Such a replica copies nothing, and a move to it does not end.",
				broker, number(total, "replica", "replicas"), text.Plural(total, "its directory belongs", "their directories belong"), whose),
			Do: do,
		}
	})
}
