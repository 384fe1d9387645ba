package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// RestoredDoubt is the Doubt of a wait after gracchus restore. Such a partition has no leader, and its wait has no times.
const RestoredDoubt = "restored"

// waitCause is what the waiting partitions of one problem have in common.
type waitCause struct {
	awaited  brokerList
	restored bool
	limited  bool
}

// Waits describes partitions that wait for replicas. Those that wait for the same brokers are one problem.
func Waits(waits []replicastatus.Wait) []Problem {
	var found causes[waitCause]
	firstEnd := map[waitCause]time.Time{}
	for _, w := range SpreadOverTopics(waits) {
		c := waitCause{listOf(w.For), w.Doubt == RestoredDoubt, !w.Until.IsZero()}
		found.add(c, func() string { return fmt.Sprintf("%s-%d", w.Topic, w.Partition) })
		if end, seen := firstEnd[c]; !seen || w.Until.Before(end) {
			firstEnd[c] = w.Until
		}
	}
	return found.problems(func(c waitCause, n int) Problem { return c.describe(n, firstEnd[c]) })
}

// SpreadOverTopics orders waits so that a short beginning names many topics. It takes one partition of each topic in turn,
// and those of internal topics last.
func SpreadOverTopics(waits []replicastatus.Wait) []replicastatus.Wait {
	var users, internal [][]replicastatus.Wait // element n has the n-th partition of each topic
	taken := map[string]int{}
	for _, w := range waits {
		turns := &users
		if strings.HasPrefix(w.Topic, "__") {
			turns = &internal
		}
		n := taken[w.Topic]
		taken[w.Topic]++
		if n == len(*turns) {
			*turns = append(*turns, nil)
		}
		(*turns)[n] = append((*turns)[n], w)
	}
	return slices.Concat(slices.Concat(users, internal)...)
}

func (c waitCause) describe(n int, until time.Time) Problem {
	b := c.awaited
	if c.restored {
		return partitionCause{restored, b}.describe(n)
	}
	limit := "without a limit"
	if c.limited {
		limit = "until " + until.UTC().Format(time.DateTime) + " UTC"
	}
	return Problem{Level: Failure, Check: CheckWaitingPartitions,
		What: fmt.Sprintf("%s for %v %s, because the elected leader may have lost records that %s. Clients can neither write nor read.",
			number(n, "partition waits", "partitions wait"), b, limit, b.either("this broker has", "these brokers have")),
		Do: fmt.Sprintf("Bring %v back with %s, and keep the other replicas running; or give up the records that only %s with gracchus topic elect TOPIC --unclean.",
			b, b.either("its disk", "their disks"), b.either("it has", "they have"))}
}
