package diagnose

import "fmt"

// PendingTopic is a topic that waits for the operator after gracchus restore.
type PendingTopic struct {
	Topic  string
	Kind   PendingKind
	Broker int32  // that has the stray logs
	Detail string // for people
}

// PendingKind says why a topic waits. The values are names of checks.
type PendingKind string

// The kinds.
const (
	StrayLogs   PendingKind = "restore-stray-logs"   // a broker has logs that the backup does not know
	MissingLogs PendingKind = "restore-missing-logs" // no replica has a log of some partitions
	OldSettings PendingKind = "restore-settings"     // settings of the backup would delete records
)

// RestoreConfig is the name of the broker configuration under which DescribeConfigs returns the result of
// Restore as JSON. A broker returns it only if the request names it.
const RestoreConfig = "gracchus.restore.problems"

// Restore returns a failure for each kind of pending topics. Only Problem.Affected names topics.
func Restore(pending []PendingTopic) []Problem {
	type cause struct {
		kind   PendingKind
		broker int32
	}
	var found causes[cause]
	for _, kind := range []PendingKind{StrayLogs, MissingLogs, OldSettings} { // the order in which to mend them
		for _, p := range pending {
			if p.Kind == kind {
				found.add(cause{kind, p.Broker}, func() string { return p.Topic })
			}
		}
	}
	return found.problems(func(c cause, n int) Problem {
		p := Problem{Level: Failure, Check: string(c.kind)}
		switch c.kind {
		case StrayLogs:
			p.What = fmt.Sprintf("Broker %d has logs of %s that the restored state does not account for, so clients cannot read them.", c.broker, number(n, "topic", "topics"))
			p.Do = fmt.Sprintf("Stop all brokers, and run gracchus restore --from-logs on the machine of broker %d; or give the records up with gracchus restore --discard TOPIC.", c.broker)
		case MissingLogs:
			p.What = fmt.Sprintf("%s partitions that are on none of their replicas: they were moved or deleted after the backup.", number(n, "restored topic has", "restored topics have"))
			p.Do = "Start all brokers; if none has these partitions, delete the topic, or let them begin empty with gracchus restore --confirm TOPIC."
		default:
			p.What = fmt.Sprintf("%s settings from the backup that delete records and may be outdated, so retention, compaction and unclean elections wait.", number(n, "restored topic has", "restored topics have"))
			p.Do = "Check the settings that gracchus restore --pending shows, correct them if necessary, and run gracchus restore --confirm TOPIC."
		}
		return p
	})
}
