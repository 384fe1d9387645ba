package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

const (
	// blockedFailure is how long a target may refuse forwarded records before the warning becomes a failure. A short time is
	// normal whenever the target's leader changes.
	blockedFailure = 10 * time.Second
	// leastOverdue is how late a timer or a check must be for a warning.
	leastOverdue = 30 * time.Second
)

// Relays finds what keeps relay topics from forwarding records. It leaves partitions without a leader to [Partitions].
func Relays(topics []RelayTopic) []Problem {
	problems := append(relayLeaders(topics), fullRelayLeaders(topics)...)
	relays := map[string]bool{}
	for _, t := range topics {
		relays[t.Name] = true
	}
	for i := range topics {
		t := &topics[i]
		problems = slices.Concat(problems, unusableTopics(t, relays), blockedTargets(t), lateRecords(t), WeakTopics(t))
	}
	return problems
}

// partitionNamer returns a function that formats a partition's name, for causes.add. Only the few names that are kept get formatted.
func (t *RelayTopic) partitionNamer(p RelayPartition) func() string {
	return func() string { return fmt.Sprintf("%s-%d", t.Name, p.Partition.Partition) }
}

// relayLeaders finds the partitions whose leader has paused them, does not support relay topics, or has sent no report.
func relayLeaders(topics []RelayTopic) []Problem {
	type cause struct {
		state, text string
		leader      int32
	}
	var found causes[cause]
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.State == relaystatus.Paused || p.State == RelayUnsupported || p.State == RelayNoReport {
				found.add(cause{state: p.State, text: p.Error, leader: p.Leader}, t.partitionNamer(p))
			}
		}
	}
	return found.problems(func(c cause, n int) Problem {
		partitions := number(n, "relay partition", "relay partitions")
		switch c.state {
		case relaystatus.Paused:
			return Problem{
				Level: Failure,
				Check: CheckRelayPaused,
				What:  fmt.Sprintf("Broker %d has paused %s, and passes none of their records on: %s.", c.leader, partitions, c.text),
				Do:    fmt.Sprintf("Remove that cause; the log of broker %d has the details, and the broker goes on by itself.", c.leader),
			}
		case RelayUnsupported:
			return Problem{
				Level: Failure,
				Check: CheckRelayUnsupported,
				What: fmt.Sprintf("Broker %d leads %s but does not support relay topics, so it stores their records and passes none on.",
					c.leader, partitions),
				Do: fmt.Sprintf("Run Gracchus on broker %d, or move these partitions to brokers that run it.", c.leader),
			}
		}
		return Problem{
			Level: Warning,
			Check: CheckRelayNoReport,
			What:  fmt.Sprintf("The state of %s is not known, because %s.", partitions, c.text),
			Do:    fmt.Sprintf("Look again in a moment; if this stays, look at the log of broker %d.", c.leader),
		}
	})
}

// fullRelayLeaders finds the brokers that refuse records at their limit of memory.
func fullRelayLeaders(topics []RelayTopic) []Problem {
	var found causes[int32]
	// These take the memory of each leader: records that are not forwarded yet, and ids that are remembered for deduplication.
	pending, ids := map[int32]int64{}, map[int32]int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.MemoryFull {
				found.add(p.Leader, t.partitionNamer(p))
				pending[p.Leader] += p.Pending()
				ids[p.Leader] += p.DedupIDs
			}
		}
	}
	return found.problems(func(leader int32, _ int) Problem {
		do := "Raise gracchus.relay.memory.bytes, or spread the relay partitions over more brokers."
		if ids[leader] > 0 {
			do += " A lower gracchus.relay.dedup.window.ms frees ids."
		}
		return Problem{
			Level: Failure,
			Check: CheckRelayMemory,
			Do:    do,
			What: fmt.Sprintf("Broker %d has refused records for relay topics in the last minute, because their memory is full. "+
				"It has %s and %s.",
				leader, number(int(pending[leader]), "pending record", "pending records"),
				number(int(ids[leader]), "remembered id", "remembered ids")),
		}
	})
}

// unusableTopics finds named topics that were deleted, or have become relay topics. relays has the names of all relay topics.
func unusableTopics(t *RelayTopic, relays map[string]bool) (problems []Problem) {
	for _, name := range t.NamedTopics() {
		role, effect, howToStopUsing := t.RoleOf(name)
		switch {
		case t.IsMissing(name):
			problems = append(problems, Problem{
				Level: Failure,
				Check: CheckRelayMissingTopic,
				What:  fmt.Sprintf("The %s %s of relay topic %s does not exist, so %s.", role, name, t.Name, effect),
				Do:    fmt.Sprintf("Create it with gracchus topic create %s, or %s.", name, howToStopUsing),
			})
		case relays[name]:
			problems = append(problems, Problem{
				Level: Failure,
				Check: CheckRelayMissingTopic,
				What:  fmt.Sprintf("The %s %s of relay topic %s has become a relay topic, so %s.", role, name, t.Name, effect),
				Do:    fmt.Sprintf("Relay topics do not form chains: %s.", howToStopUsing),
			})
		}
	}
	return problems
}

// WeakTopics returns a warning for each named topic that accepts only smaller records than its relay topic, or is less durable.
// That matters because the relay topic deletes a record once it has been forwarded.
func WeakTopics(t *RelayTopic) (problems []Problem) {
	for _, weak := range t.Weak {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckRelayWeakTopic,
			What: fmt.Sprintf("Topic %s is weaker than relay topic %s, so it may refuse or lose copies: it has %s.",
				weak.Name, t.Name, strings.Join(weak.Lacks, ", ")),
			Do: fmt.Sprintf("Change settings with gracchus config alter topic %s, "+
				"and replicas with gracchus topic alter %[1]s --replication-factor.", weak.Name),
		})
	}
	return problems
}

// blockedTargets returns a problem for each topic that does not take its forwarded records. Each partition of the relay topic lists
// in Blocked the target partitions for which its records wait, with the longest wait first.
func blockedTargets(t *RelayTopic) (problems []Problem) {
	type target struct {
		first      relaystatus.Blocked // the first of its blocked partitions that was found; the problem quotes its error
		records    int64
		blockedMS  int64    // the longest time for which one of its partitions has been blocked
		partitions []string // the names of its blocked partitions
	}
	var targets []*target
	byName := map[string]*target{}
	for _, p := range t.Partitions {
		for _, b := range p.Blocked {
			if t.IsMissing(b.Topic) { // unusableTopics reports that
				continue
			}
			one := byName[b.Topic]
			if one == nil {
				one = &target{first: b}
				byName[b.Topic] = one
				targets = append(targets, one)
			}
			one.blockedMS = max(one.blockedMS, blockedForMS(p, b))
			one.records += b.Records
			one.partitions = append(one.partitions, BlockedName(b))
		}
	}
	for _, one := range targets {
		names := lists.Distinct(one.partitions)
		p := Problem{
			Level: Warning,
			Check: CheckRelayBlocked,
			What: fmt.Sprintf("Topic %s does not take %s from relay topic %s: %s.",
				one.first.Topic, number(int(one.records), "copy", "copies"), t.Name, one.first.Error),
			Do: "Remove the cause that the error names, such as a missing leader or a setting that refuses the records; " +
				"the copies wait and then follow.",
		}.affecting(names)
		if one.blockedMS >= blockedFailure.Milliseconds() {
			p.Level = Failure
		}
		problems = append(problems, p)
	}
	return problems
}

// blockedForMS estimates how long a target partition has blocked the records of a relay partition. It uses only the times of
// the relay partition's leader, because this host's clock may differ.
func blockedForMS(relay RelayPartition, target relaystatus.Blocked) int64 {
	// Blocked[0] has waited for at most OverdueMS, the longest wait of anything in the relay partition. A target that became
	// blocked later has waited that much less.
	laterByMS := target.SinceMS - relay.Blocked[0].SinceMS
	return relay.OverdueMS - laterByMS
}

// lateRecords finds checks that nobody answers, and timers that are late although no target blocks.
func lateRecords(t *RelayTopic) (problems []Problem) {
	var unanswered, overdue []string // names of partitions
	var overdueMS int64
	for _, p := range t.Partitions {
		name := t.partitionNamer(p)
		if p.Unanswered > 0 {
			unanswered = append(unanswered, name())
		}
		if len(p.Blocked) == 0 && p.OverdueMS >= leastOverdue.Milliseconds() {
			overdue = append(overdue, name())
			overdueMS = max(overdueMS, p.OverdueMS)
		}
	}
	if len(unanswered) > 0 {
		total, _ := t.Total()
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckRelayUnanswered,
			What: fmt.Sprintf("Nobody answers the checks of %s in relay topic %s; a message without a decision expires.",
				number(int(total.Unanswered), "half message", "half messages"), t.Name),
			Do: fmt.Sprintf("Run an instance of the service that reads %s and sends each commit or rollback to the partition "+
				"in the header relay.source.", t.CheckTopic),
		}.affecting(unanswered))
	}
	if len(overdue) > 0 {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckRelayOverdue,
			What:  fmt.Sprintf("Timers or checks of relay topic %s are up to %v late.", t.Name, time.Duration(overdueMS/1000)*time.Second),
			Do: "Look for an open transaction or missing replicas in these partitions; " +
				"if there is none, the leader is overloaded and the topic needs more partitions.",
		}.affecting(overdue))
	}
	return problems
}
