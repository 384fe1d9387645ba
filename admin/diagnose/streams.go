package diagnose

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// A streams group (KIP-1071) is not ready if its topology does not fit the cluster's topics. This file finds the cause. Not every
// coordinator reports it, so this file repeats the coordinator's checks. One check is that the topics which the application joins
// (a "copartition group") have equal partition counts. But brokers do not tell which topics are joined, so the result is often
// only a list of "suspects": possible causes.

// Streams is the topology of a streams group, and what the cluster has of its topics.
type Streams struct {
	// Topology is sorted. It has no copartition groups, because brokers do not describe them. While the group is not ready, it
	// has only those partition counts of internal topics that the application has set itself. topology.Resolve derives the others.
	Topology topology.Topology
	// Partitions says how many partitions each topic has in the cluster. The number is 0 if the topic does not exist. It can also be
	// Unknown, and Err then says why.
	Partitions map[string]int32
	Err        error
	// Cause is the coordinator's reason why the group is not ready, or would not be. Only Gracchus gives one.
	Cause string
}

// StreamsNotReady says why a streams group has the state NotReady.
func StreamsNotReady(group string, s *Streams) Problem {
	const notReady = "The streams group is not ready, so its members get no tasks. "
	suspects := s.suspects()
	p := Problem{Level: Failure, Check: CheckStreamsNotReady, Do: adviceFor(suspects)}
	switch {
	case s.Cause != "":
		p.What = notReady + withFullStop(s.Cause)
	case len(suspects) > 0:
		p.What = notReady + describeSuspects(suspects)
	case s.Err != nil:
		p.What = notReady + "The cause is unknown, because the brokers have not described the group or its topics: " +
			withFullStop(text.OneLine(s.Err))
		p.Do = "Repeat the check as a user who may describe all topics of the application, or read the application's log."
	default:
		p.Level = Warning
		p.What = notReady + "Its topics show no cause, so they may have changed a moment ago."
	}
	return p.affecting([]string{group})
}

// StreamsWouldNotBeReady returns a warning if the last topology of an empty group does not fit the topics. Kafka Streams stops
// soon after it meets such a fault, so users mostly look at the group when it is already empty.
func StreamsWouldNotBeReady(group string, s *Streams) []Problem {
	suspects := s.suspects()
	var cause string
	switch {
	case s.Cause != "":
		cause = withFullStop(s.Cause)
	case len(suspects) == 1 && suspects[0].certain && suspects[0].fault != missingInternalTopics && !suspects[0].mayBeAccepted:
		// Missing internal topics are no reason to warn, because the brokers create them when the group has members.
		// Nor is a count that this coordinator may accept.
		cause = describeSuspects(suspects)
	default:
		return nil
	}
	p := Problem{
		Level: Warning,
		Check: CheckStreamsNotReady,
		Do:    adviceFor(suspects),
		What:  "The streams group has no members, and would not be ready with its last topology. " + cause,
	}
	return []Problem{p.affecting([]string{group})}
}

type fault int

const (
	missingSourceTopics fault = iota
	unequalJoin
	wrongInternalTopic
	missingInternalTopics
	tooLarge
)

// remedies has the advice for each fault. If several faults are possible, each advice is introduced by its condition.
var remedies = map[fault]struct{ condition, do string }{
	missingSourceTopics: {"source topics are missing", "create the source topics, or correct their names in the application."},
	unequalJoin: {"joined topics differ",
		"give the topics that the application joins the same number of partitions, or call repartition() on one of them before the join."},
	wrongInternalTopic: {"an internal topic has another number of partitions",
		"go back to the earlier topology, if the group has taken a new one while it was empty. " +
			"To keep the new one, or after a source topic has grown, stop the application, wait until the group is empty, " +
			"delete its internal topics and its local state, " +
			"and reset its offsets. It then builds its state again from the records that the source topics still have."},
	missingInternalTopics: {"internal topics stay missing",
		"allow the application's user to create its internal topics, and check that the brokers accept their replication factor " +
			"and settings. " +
			"The brokers try again by themselves."},
	tooLarge: {"the topology is too large", "split the application, or let it read fewer partitions."},
}

// suspect is a possible cause.
type suspect struct {
	fault         fault
	detail        string
	certain       bool // this is the cause, no matter which topics the application joins
	mayBeAccepted bool // only some coordinators stop the application for this
}

// suspects returns the possible causes. It is unknown which inputs of a subtopology the application joins, so the method tries
// both extremes: first that all inputs are joined, and then that none is. Each gives at most one suspect. The result has them
// in that order.
func (s *Streams) suspects() []suspect {
	if s.Err != nil {
		return nil // the checks need the partition counts of all topics
	}
	ifJoined := s.resolve(withAllInputsJoined(s.Topology))
	ifSeparate := s.resolve(s.Topology)
	if len(ifJoined) > 0 && slices.Equal(ifJoined, ifSeparate) {
		ifJoined[0].certain = true
		return ifJoined
	}
	both := slices.Concat(ifJoined, ifSeparate)
	// If the coordinator's cause is one of them, the other is ruled out.
	if confirmed := lists.Filter(both, func(one suspect) bool { return one.detail == s.Cause }); len(confirmed) > 0 {
		return confirmed
	}
	return both
}

// resolve runs the coordinator's checks on a topology. It returns the first fault, or none.
func (s *Streams) resolve(t topology.Topology) []suspect {
	layout, err := topology.Resolve(&t, s.partitionsOf)
	if err != nil { // Resolve refuses a topology that is too large; the other faults are in layout.Problem
		return []suspect{{fault: tooLarge, detail: err.Error()}}
	}
	if s.mayRefuseKeptCount(layout) {
		return []suspect{{fault: wrongInternalTopic, detail: layout.KeptCount.Detail, mayBeAccepted: true}}
	}
	if layout.Problem == nil {
		return nil
	}
	found := suspect{detail: layout.Problem.Detail}
	switch {
	case layout.Problem.Code == topology.MissingSourceTopics:
		found.fault = missingSourceTopics
	case layout.Problem.Code == topology.MissingInternalTopics:
		found.fault = missingInternalTopics
	case layout.Tasks == nil: // Resolve has stopped at the check of the joins, which comes before it counts the tasks
		found.fault = unequalJoin
	default:
		found.fault = wrongInternalTopic
	}
	return []suspect{found}
}

// mayRefuseKeptCount reports whether the cause can be layout.KeptCount: a repartition topic that exists with another partition count
// than the topology needs. Resolve accepts such a topic, but the coordinator may be Kafka, which can refuse it.
func (s *Streams) mayRefuseKeptCount(layout *topology.Layout) bool {
	hasCertainFault := layout.Problem != nil && layout.Problem.Code != topology.MissingInternalTopics
	if layout.KeptCount == nil || hasCertainFault {
		return false
	}
	return s.Cause == "" || s.Cause == layout.KeptCount.Detail
}

func (s *Streams) partitionsOf(topic string) (int32, bool) {
	return s.Partitions[topic], s.Partitions[topic] > 0
}

// withAllInputsJoined returns a copy in which the inputs of each subtopology are one copartition group.
func withAllInputsJoined(t topology.Topology) topology.Topology {
	indexes := func(n int) (all []int16) { // 0 to n-1; a copartition group names its topics by their indexes
		for i := range int16(min(n, math.MaxInt16)) {
			all = append(all, i)
		}
		return all
	}
	t.Subtopologies = slices.Clone(t.Subtopologies)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		if len(s.Sources)+len(s.RepartitionSources) == 1 { // there is nothing to join it with
			continue
		}
		s.CopartitionGroups = []topology.CopartitionGroup{{
			Sources:            indexes(len(s.Sources)),
			RepartitionSources: indexes(len(s.RepartitionSources)),
		}}
	}
	return t
}

// describeSuspects puts the result of [Streams.suspects] into words. If there are two suspects, the first is the cause if the
// application joins its input topics, and the second is the cause if it does not.
func describeSuspects(suspects []suspect) string {
	const unsure = "The broker does not say which topics the application joins, so the cause is not certain. "
	first := withFullStop(suspects[0].detail)
	switch {
	case suspects[0].certain:
		return first
	case len(suspects) == 1:
		return unsure + "Probably: " + first
	}
	return unsure + "If it joins them: " + first + " Otherwise: " + withFullStop(suspects[1].detail)
}

func adviceFor(suspects []suspect) string {
	var faults []fault
	for _, s := range suspects {
		faults = append(faults, s.fault)
	}
	faults = lists.Distinct(faults)
	switch len(faults) {
	case 0:
		return "Check again after the next heartbeat of a member. If the group stays so, read the application's log."
	case 1:
		do := remedies[faults[0]].do
		return strings.ToUpper(do[:1]) + do[1:]
	}
	var sentences []string
	for _, f := range faults {
		sentences = append(sentences, fmt.Sprintf("If %s, %s", remedies[f].condition, remedies[f].do))
	}
	return strings.Join(sentences, " ")
}

func withFullStop(s string) string { return strings.TrimSuffix(strings.TrimSpace(s), ".") + "." }

// BlameUnreadyStreams corrects the advice of the problems about a growing lag. The usual advice is to add consumers. That does not
// help a streams group that is not ready, so the advice becomes to make the group ready.
func BlameUnreadyStreams(problems []Problem) {
	var unready []string
	for _, p := range problems {
		if p.Check == CheckStreamsNotReady {
			unready = append(unready, p.Affected...)
		}
	}
	for i := range problems {
		p := &problems[i]
		if p.Check != CheckGrowingLag {
			continue
		}
		blamed := lists.Filter(p.Affected, func(group string) bool { return slices.Contains(unready, group) })
		if len(blamed) == 0 {
			continue
		}
		do := fmt.Sprintf("Make %s ready first: a streams group reads nothing until then.", text.List(blamed, 5))
		if len(blamed) < p.Total { // the old advice still applies to the other groups
			do = p.Do + " " + do
		}
		p.replaceAdvice(do)
	}
}
