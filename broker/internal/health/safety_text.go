package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// safetyText formats the report on whether this broker can stop without harm.
func safetyText(report web.SafetyReport) string {
	var b strings.Builder
	if !report.Safe {
		b.WriteString("not ")
	}
	b.WriteString("safe to stop: " + report.Reason + "\n")
	if len(report.ZooKeeperFor) > 0 {
		b.WriteString("while it is stopped, no leader can be elected, no topic can change, " +
			"and new idempotent producers may be unable to start: stop it last, or start it again at once\n")
	}
	b.WriteString(waitingText(report))
	for _, e := range report.Partitions {
		fmt.Fprintf(&b, "%s-%d: the minimum is %d, and without this broker in sync are %s\n",
			e.Topic, e.Partition, e.Minimum, brokerList(e.Left))
	}
	if more := report.PartitionCount - len(report.Partitions); more > 0 {
		fmt.Fprintf(&b, "and %d more partitions\n", more)
	}
	if len(report.SilentBrokers) > 0 {
		fmt.Fprintf(&b, "these brokers do not respond, and their replicas do not count: %s\n", brokerList(report.SilentBrokers))
	}
	return b.String()
}

func brokerList(ids []int32) string { return cmp.Or(text.Join(ids, ", "), "none") }

// waitingText returns a line for each listed partition that waits for a comparison of its logs, and one that counts the rest.
func waitingText(a web.SafetyReport) string {
	var b strings.Builder
	for _, w := range a.Waiting {
		if w.Unconfirmed {
			fmt.Fprintf(&b, "%v: its leader, broker %d, does not say whether it waits\n", partitionOf(w), w.Leader)
		} else {
			fmt.Fprintf(&b, "%v: it waits, and needs the log of this broker\n", partitionOf(w))
		}
	}
	if more := a.WaitingCount - len(a.Waiting); more > 0 {
		fmt.Fprintf(&b, "and %d more partitions that wait\n", more)
	}
	return b.String()
}
