package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// ignoredSettingProblems reports a queue with settings that some brokers ignore, because they run an earlier release of Gracchus.
// q.IgnoredSettings names these settings, such as the order by key, and q.OlderBrokers names the brokers. The problem is a
// warning. It becomes a failure if such a broker leads a partition of the queue, and then lists these partitions.
func ignoredSettingProblems(q *Queue) []Problem {
	if len(q.IgnoredSettings) == 0 || len(q.OlderBrokers) == 0 {
		return nil
	}
	p := Problem{
		Level: Warning,
		Check: CheckQueueIgnoredSettings,
		What: fmt.Sprintf("Queue %s has %s. Brokers of an earlier release ignore that in the partitions that they lead: %s.",
			q.Name, strings.Join(q.IgnoredSettings, ", "), text.Join(q.OlderBrokers, ", ")),
		Do: "Upgrade these brokers. If the queue must keep its order, its time to live or a pause, stop its workers until then.",
	}
	var led []string
	for _, partition := range q.Partitions {
		if slices.Contains(q.OlderBrokers, partition.Leader) {
			p.Level = Failure
			led = append(led, fmt.Sprintf("%s-%d", partition.Topic, partition.Partition))
		}
	}
	return []Problem{p.affecting(led)}
}
