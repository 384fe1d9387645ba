package diagnose

import (
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A replicastatus.Wait describes a waiting partition: Doubt is the reason for the wait, For has the brokers whose replicas have not
// responded, and Until is when the wait ends anyway.

// RestoredDoubt is the Doubt of a partition that waits after "gracchus restore". Such a partition has no leader, and its wait
// has no start or end time.
const RestoredDoubt = "restored"

// waitKind divides the waits by the text that their problem needs.
type waitKind struct {
	followsRestore bool
	hasEndTime     bool
}

// waitCause is what the waiting partitions of one problem have in common.
type waitCause struct {
	kind waitKind
	// brokersKey names the awaited brokers. To limit the number of problems, all combinations of brokers after the first
	// maxBrokerSets share the key otherSets.
	brokersKey brokerList
}

// Waits describes partitions that wait for replicas. Those that wait for the same brokers are one problem.
func Waits(waits []replicastatus.Wait) []Problem {
	var found causes[waitCause]
	var sets brokerSets[waitKind]
	firstEndAt := map[waitCause]time.Time{}
	for _, w := range SpreadOverTopics(waits) {
		kind := waitKind{followsRestore: w.Doubt == RestoredDoubt, hasEndTime: !w.Until.IsZero()}
		c := waitCause{kind: kind, brokersKey: sets.add(kind, w.For)}
		found.add(c, func() string { return fmt.Sprintf("%s-%d", w.Topic, w.Partition) })
		if endAt, seen := firstEndAt[c]; !seen || w.Until.Before(endAt) {
			firstEndAt[c] = w.Until
		}
	}
	return found.problems(func(c waitCause, n int) Problem {
		awaited := sets.brokersOf(c.kind, c.brokersKey) // for the shared key, the brokers of all its sets
		return c.kind.describe(n, awaited, firstEndAt[c])
	})
}

// SpreadOverTopics orders waits so that the first ones name many topics, because a problem names only its first few partitions.
// It takes one partition of each topic in turn. Internal topics come last.
func SpreadOverTopics(waits []replicastatus.Wait) []replicastatus.Wait {
	isInternal := func(w replicastatus.Wait) bool { return protocol.IsOwnTopic(w.Topic) }
	return slices.Concat(inTurns(lists.WithoutFunc(waits, isInternal)), inTurns(lists.Filter(waits, isInternal)))
}

// inTurns returns the first wait of each topic, then the second of each, and so on.
func inTurns(waits []replicastatus.Wait) []replicastatus.Wait {
	var turns [][]replicastatus.Wait // turns[n] has wait number n of each topic
	taken := map[string]int{}
	for _, w := range waits {
		n := taken[w.Topic]
		taken[w.Topic]++
		if n == len(turns) {
			turns = append(turns, nil)
		}
		turns[n] = append(turns[n], w)
	}
	return slices.Concat(turns...)
}

// describe returns the problem of n partitions that wait for the brokers b.
func (k waitKind) describe(n int, b brokerList, firstEndAt time.Time) Problem {
	if k.followsRestore {
		// Use the same text as the check of partitions, which also reports those that have no leader after a restore.
		return partitionCause{kind: leaderlessSinceRestore, brokers: b}.describe(n)
	}
	limit := "without a limit"
	if k.hasEndTime {
		limit = "until " + firstEndAt.UTC().Format(time.DateTime) + " UTC"
	}
	return Problem{
		Level: Failure,
		Check: CheckWaitingPartitions,
		What: fmt.Sprintf("%s for %v %s, because the elected leader may have lost records that %s. Clients can neither write nor read.",
			number(n, "partition waits", "partitions wait"), b, limit, b.either("this broker has", "these brokers have")),
		Do: fmt.Sprintf("Bring %v back with %s, and keep the other replicas running; "+
			"or give up the records that only %s with gracchus topic elect TOPIC --unclean.",
			b, b.either("its disk", "their disks"), b.either("it has", "they have")),
	}
}
