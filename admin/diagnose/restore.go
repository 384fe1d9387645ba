package diagnose

import (
	"fmt"
	"slices"
)

// The command gracchus restore puts the cluster's metadata back from a backup. That metadata may be older than the logs on the
// brokers' disks. Where acting on it could do harm, the brokers hold a topic back until the operator decides.

// PendingTopic is a topic that waits for the operator after gracchus restore.
type PendingTopic struct {
	Topic  string
	Kind   PendingKind
	Broker int32  // only for the kind StrayLogs: the broker that has those logs
	Detail string // for people
}

// PendingKind says why a topic waits. Each value is also the id of the Check under which Restore reports the kind.
type PendingKind string

// The kinds.
const (
	StrayLogs      PendingKind = "restore-stray-logs"      // a broker has logs that the backup does not know
	MissingLogs    PendingKind = "restore-missing-logs"    // no replica has a log of some partitions
	OldSettings    PendingKind = "restore-settings"        // settings of the backup would delete records
	LostRelay      PendingKind = "restore-lost-relay"      // the backup lacks the settings of a relay topic
	OldRelay       PendingKind = "restore-relay"           // a relay topic has its settings from the backup
	RecreatedRelay PendingKind = "restore-recreated-relay" // after LostRelay, the topic has got new settings, not yet confirmed
	LostQueue      PendingKind = "restore-lost-queue"      // queues of the topic have no settings
	OldQueues      PendingKind = "restore-queues"          // queues of the topic have settings that nobody has confirmed
)

// RestoredTopic is what a broker says about one topic after a restore.
type RestoredTopic struct {
	Pending []PendingKind `json:"pending,omitempty"`
	// LostQueues has the queues of the topic whose settings the backup lacks. Unlike Pending, it stays set after the
	// operator has decided.
	LostQueues []string `json:"lostQueues,omitempty"`
}

// Waits reports whether the topic waits for one of these reasons.
func (t RestoredTopic) Waits(kinds ...PendingKind) bool {
	return slices.ContainsFunc(kinds, func(kind PendingKind) bool { return slices.Contains(t.Pending, kind) })
}

// Restore groups the pending topics by kind and broker, and returns one failure for each group. The texts only count the
// topics. Their names are in Problem.Affected.
func Restore(pending []PendingTopic) []Problem {
	type cause struct {
		kind   PendingKind
		broker int32
	}
	var found causes[cause]
	// The operator should mend the kinds in this order.
	kinds := []PendingKind{StrayLogs, MissingLogs, LostRelay, RecreatedRelay, OldRelay, LostQueue, OldQueues, OldSettings}
	for _, kind := range kinds {
		for _, p := range pending {
			if p.Kind == kind {
				found.add(cause{kind, p.Broker}, func() string { return p.Topic })
			}
		}
	}
	return found.problems(func(c cause, n int) Problem {
		p := Problem{Level: Failure, Check: CheckRestoreSettings} // the other kinds replace the check
		switch c.kind {
		case StrayLogs:
			p.Check = CheckRestoreStrayLogs
			p.What = fmt.Sprintf("Broker %d has logs of %s that the restored state does not account for, so clients cannot read them.",
				c.broker, number(n, "topic", "topics"))
			p.Do = fmt.Sprintf("Stop all brokers, and run gracchus restore --from-logs on the machine of broker %d; "+
				"or give the records up with gracchus restore --discard TOPIC.", c.broker)
		case MissingLogs:
			p.Check = CheckRestoreMissingLogs
			p.What = fmt.Sprintf("%s partitions that are on none of their replicas: they were moved or deleted after the backup.",
				number(n, "restored topic has", "restored topics have"))
			p.Do = "Start all brokers; if none has these partitions, delete the topic, " +
				"or let them begin empty with gracchus restore --confirm TOPIC."
		case LostRelay:
			p.Check = CheckRestoreLostRelay
			p.What = fmt.Sprintf("The backup lacks the settings of %s, so the brokers store their records and pass none on.",
				number(n, "relay topic", "relay topics"))
			p.Do = "Repeat gracchus relay create with all routes and settings, and run gracchus restore --confirm TOPIC; " +
				"or delete the topic with its pending records."
		case OldRelay:
			p.Check = CheckRestoreRelay
			p.What = fmt.Sprintf("%s routes from the backup that may be outdated, so the brokers store their records and pass none on.",
				number(n, "relay topic has", "relay topics have"))
			p.Do = "Check the routes that gracchus relay describe shows, correct them if necessary, and run gracchus restore --confirm TOPIC."
		case RecreatedRelay:
			p.Check = CheckRestoreRecreatedRelay
			p.What = fmt.Sprintf("%s settings again, but the brokers pass no records on before you confirm them.",
				number(n, "relay topic has its", "relay topics have their"))
			p.Do = "Run gracchus restore --confirm TOPIC."
		case LostQueue:
			p.Check = CheckRestoreLostQueue
			p.What = fmt.Sprintf("The queues of %s deliver nothing, because the backup lacks settings for their retries and "+
				"dead letters.", number(n, "restored topic", "restored topics"))
			p.Do = "Repeat gracchus group create-queue for the queues that gracchus restore --pending names, " +
				"unless they never had settings, and run gracchus restore --confirm TOPIC."
		case OldQueues:
			p.Check = CheckRestoreQueues
			p.What = fmt.Sprintf("The queues of %s deliver nothing, because you have not confirmed their settings for retries and "+
				"dead letters.", number(n, "restored topic", "restored topics"))
			p.Do = "Check the queues that gracchus restore --pending names with gracchus group config, " +
				"repeat gracchus group create-queue if necessary, and run gracchus restore --confirm TOPIC."
		default: // OldSettings
			p.What = fmt.Sprintf("%s settings from the backup that delete records and may be outdated, so retention, "+
				"compaction and unclean elections wait.", number(n, "restored topic has", "restored topics have"))
			p.Do = "Check the settings that gracchus restore --pending shows, correct them if necessary, " +
				"and run gracchus restore --confirm TOPIC."
		}
		return p
	})
}
