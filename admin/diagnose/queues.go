package diagnose

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// Unknown is an offset or a count that could not be found out.
const Unknown = -1

// AddKnown adds n to a sum, unless n is Unknown. If the sum is still Unknown, it begins at 0.
func AddKnown(sum, n int64) int64 {
	if n < 0 {
		return sum
	}
	return max(sum, 0) + n
}

// Queue is a share group with the state of its records.
type Queue struct {
	Name        string
	Workers     int
	Holders     int             // how many workers hold jobs; counted only if [Queue.HasSlowJob] and all leaders have reported
	Subscribed  map[string]bool // the topics to which any worker subscribes
	Coordinator int32
	Partitions  []QueuePartition  // sorted
	Settings    map[string]string // nil if they are unknown

	DeadLetterTopic         string // "" if there is none
	DeadLetterTopicMissing  bool
	DeadLetterTopicDisabled bool // its settings do not allow dead letters
	// DeadLetterTopicLacks lists the ways in which the dead letter topic is less safe than the queue's topics. It is empty
	// unless the caller has asked for this comparison.
	DeadLetterTopicLacks []string
	// Dead is the number of offsets in the dead letter topic that nobody has sent back to a queue for another try. It includes
	// the letters of other queues that use this topic.
	Dead int64

	Err          error // why the partitions are unknown
	UnknownFacts []UnknownFact
}

// UnknownFact is something that could not be found out, such as a part of a queue.
type UnknownFact struct {
	What string // such as "the settings"
	Err  error
}

// QueuePartition is a partition that a share group reads. StartOffset and Lag are Unknown if they could not be read,
// and before the group's first fetch.
type QueuePartition struct {
	Topic                       string
	Partition                   int32
	Leader                      int32 // negative if there is none
	StartOffset, EndOffset, Lag int64
	Report                      *sharestatus.Partition // nil if the leader has given none
	OldestHolder                string                 // the worker that has held a record longest (Report.OldestLock); "" if unknown
	LogStartOffset              int64                  // or Unknown
	Retention                   *RetentionRisk         // nil if it was not asked for, or is unknown
}

// QueueTotal has the sums of a queue's partitions; sharestatus.Partition explains the counts.
// A sum is Unknown if no partition has a value.
type QueueTotal struct {
	Lag, Ready, Unacknowledged, Waiting, Discarded int64
}

// Total returns the sums.
func (q *Queue) Total() QueueTotal {
	t := QueueTotal{Lag: Unknown, Ready: Unknown, Unacknowledged: Unknown, Waiting: Unknown, Discarded: Unknown}
	for _, p := range q.Partitions {
		t.Lag = AddKnown(t.Lag, p.Lag)
		if r := p.Report; r != nil {
			t.Ready = AddKnown(t.Ready, r.Ready)
			t.Unacknowledged = AddKnown(t.Unacknowledged, r.Unacknowledged)
			t.Waiting = AddKnown(t.Waiting, r.Waiting)
			t.Discarded = AddKnown(t.Discarded, r.Discarded)
		}
	}
	return t
}

// Topics returns the topics of a queue, sorted. It reads only the field Topic, so other goroutines may write the other fields
// meanwhile.
func (q *Queue) Topics() (topics []string) {
	for i := range q.Partitions {
		topics = append(topics, q.Partitions[i].Topic)
	}
	return slices.Compact(topics)
}

// Queues finds what keeps share groups from processing their records.
func Queues(queues []Queue) []Problem {
	problems := LetterLoops(queues)
	var idleQueues []string // those with records, but without workers
	var idleRecords int64
	for i := range queues {
		q := &queues[i]
		problems = append(problems, deadLetterProblems(q)...)
		problems = append(problems, WeakLetterTopic(q)...)
		problems = append(problems, lossProblems(q, time.Now())...)
		problems = append(problems, Holdups(q, time.Now())...)
		var remaining int64
		for j := range q.Partitions {
			remaining += q.Partitions[j].Remaining()
		}
		if q.Workers == 0 && remaining > 0 {
			idleQueues = append(idleQueues, q.Name)
			idleRecords += remaining
		}
	}
	if len(idleQueues) == 0 {
		return problems
	}
	return append(problems, Problem{
		Level: Warning,
		Check: CheckQueueWithoutWorkers,
		What: fmt.Sprintf("%s no workers, and %s for one.",
			number(len(idleQueues), "queue has", "queues have"), number(int(idleRecords), "record waits", "records wait")),
		Do: "Start the workers, or delete the group with gracchus group delete if nobody needs it any more.",
	}.affecting(idleQueues))
}

// deadLetterProblems returns at most one problem: why the dead letter topic takes no letters.
func deadLetterProblems(q *Queue) []Problem {
	var blocked []string // the partitions whose leaders report that they cannot write dead letters
	var letters int64
	var cause string
	for _, p := range q.Partitions {
		if p.Report != nil && p.Report.Blocked != nil {
			blocked = append(blocked, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
			letters += p.Report.Blocked.Letters
			cause = strings.TrimSuffix(p.Report.Blocked.Error, ".")
		}
	}
	p := Problem{Level: Warning, Check: CheckQueueDeadLetterTopic}.affecting(blocked)
	effect := "records that fail will wait for it"
	if len(blocked) > 0 {
		p.Level = Failure
		effect = number(int(letters), "dead letter waits", "dead letters wait")
	}
	const enable = "errors.deadletterqueue.group.enable=true"
	topic := q.DeadLetterTopic
	switch {
	case q.DeadLetterTopicMissing:
		p.What = fmt.Sprintf("The dead letter topic %s of queue %s does not exist, so %s.", topic, q.Name, effect)
		p.Do = fmt.Sprintf("Create it with gracchus topic create %s --config %s.", topic, enable)
	case q.DeadLetterTopicDisabled:
		p.What = fmt.Sprintf("The dead letter topic %s of queue %s does not allow dead letters, so %s.", topic, q.Name, effect)
		p.Do = fmt.Sprintf("Allow them with gracchus config alter topic %s --add-config %s.", topic, enable)
	case len(blocked) > 0:
		p.Check = CheckQueueBlocked
		p.What = fmt.Sprintf("The brokers cannot write %s of queue %s: %s.",
			number(int(letters), "dead letter", "dead letters"), q.Name, cause)
		p.Do = "Remove the cause that the error names; the letters wait and then follow."
	default:
		return nil
	}
	return []Problem{p}
}

// WeakLetterTopic returns a warning if the dead letter topic is less safe than the topics of its queue.
func WeakLetterTopic(q *Queue) []Problem {
	if len(q.DeadLetterTopicLacks) == 0 {
		return nil
	}
	return []Problem{{
		Level: Warning,
		Check: CheckQueueWeakDeadLetterTopic,
		What: fmt.Sprintf("The dead letter topic %s of queue %s is less safe than the queue's topics, so it may lose letters: it has %s.",
			q.DeadLetterTopic, q.Name, strings.Join(q.DeadLetterTopicLacks, ", ")),
		Do: fmt.Sprintf("Change settings with gracchus config alter topic %s, and replicas with gracchus topic alter %[1]s "+
			"--replication-factor.", q.DeadLetterTopic),
	}}
}

const shareStateTopic = "__share_group_state"

// QueueState says what missing replicas of the topic __share_group_state mean for queues. [Partitions]
// finds the causes. brokers is the number of brokers that run.
func QueueState(brokers int, partitions iter.Seq[Partition]) []Problem {
	type kind int
	const (
		stopped kind = iota // the partition takes no writes
		behind              // a replica is out of sync
		single              // the partition has one replica, although the cluster has more brokers
	)
	var found causes[kind]
	for p := range partitions {
		switch {
		case p.Topic != shareStateTopic:
		case p.Leader < 0, p.Wait != nil: // p.Wait is set while the partition waits for replicas and serves nobody
			found.add(stopped, p.name)
		case len(p.ISR) < min(p.MinISR, len(p.Replicas)): // too few replicas are in sync for a write
			found.add(stopped, p.name)
		case len(p.ISR) < len(p.Replicas)-len(p.Adding): // replicas that a reassignment adds need not be in sync yet
			found.add(behind, p.name)
		case len(p.Replicas) == 1 && brokers > 1:
			found.add(single, p.name)
		}
	}
	return found.problems(func(k kind, n int) Problem {
		p := Problem{
			Level: Warning,
			Check: CheckQueueState,
			Do:    "Bring the missing replicas back: the other problems here say why they are missing.",
		}
		subject := number(n, "partition of "+shareStateTopic+" has", "partitions of "+shareStateTopic+" have")
		switch k {
		case stopped:
			p.Level = Failure
			p.What = subject + " no leader or too few in-sync replicas, so workers of queues cannot acknowledge some records."
		case behind:
			p.What = subject + " replicas that are not in sync, so another failure can stop queues."
		default:
			p.What = subject + " only one replica, so queues stop when its broker stops."
			p.Do = replicateInternalTopics
		}
		return p
	})
}
