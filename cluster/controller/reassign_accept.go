package controller

//lint:file-ignore ST1005 the texts of errors are Kafka's

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// requestSource says how a move was requested.
type requestSource int

const (
	fromAPI   requestSource = iota // with AlterPartitionReassignments
	fromZnode                      // in /admin/reassign_partitions, by an old tool; such a request may name brokers that are offline
)

// plannedMove is a valid request that changes an assignment.
//
// A request can cancel or replace a running move. The abandoned replicas then stay in p.assignment until they have left, but
// the validation of requests ignores them.
type plannedMove struct {
	request   int // the request's index
	p         *partition
	next      zkmeta.ReplicaAssignment
	abandoned []int32
}

// reassign accepts requests, and returns an error or nil for each. It plans the new assignments, rewrites the znode of each topic
// once, and then starts the moves in memory. It runs in the controller's event loop.
func (m *mover) reassign(requests []Reassignment, source requestSource) ([]error, error) {
	defer m.requestSizer.recordStep(len(requests), time.Now())
	rules, err := m.rulesFor(requests)
	if err != nil {
		return nil, err
	}
	plans, errs := m.planMoves(requests, source, rules)
	assignments := newAssignments{}
	for _, plan := range plans {
		assignments.add(plan.p, plan.next)
	}
	failed, err := m.writeAssignments(assignments)
	if err != nil {
		return nil, err
	}
	// These partitions have never had a leader. m.creator elects first leaders, and may find one among the new replicas.
	var withoutState []*partition
	for _, plan := range plans {
		if err := failed[plan.p.Topic]; err != nil {
			errs[plan.request] = reassignmentError(plan.p.Topic, err)
			continue
		}
		m.logger.Debug("moving a partition", "partition", plan.p.TopicPartition, "from", plan.p.assignment.Replicas, "to", plan.next.Target())
		m.st.moveTo(plan.p, plan.next, plan.abandoned)
		if !plan.p.hasStateZnode {
			withoutState = append(withoutState, plan.p)
		}
	}
	m.creator.add(withoutState)
	return errs, nil
}

// rulesFor returns the rules for topics that the requests must obey. Most moves keep the number of replicas, and need no rules.
func (m *mover) rulesFor(requests []Reassignment) (*topicrules.Set, error) {
	changesFactor := func(r Reassignment) bool {
		p, known := m.st.partition(r.TopicPartition)
		return known && r.Replicas != nil && len(r.Replicas) != p.replicationFactor()
	}
	if !slices.ContainsFunc(requests, changesFactor) {
		return &topicrules.Set{}, nil
	}
	return m.rules.Current(m.ctx)
}

// replicationFactor returns the number of replicas. During a move, it is that of the move's target.
func (p *partition) replicationFactor() int { return len(p.withoutAbandoned().Target()) }

// planMoves returns a plan for each valid request that changes something. errs has an error or nil for every request.
func (m *mover) planMoves(requests []Reassignment, source requestSource, rules *topicrules.Set) (plans []plannedMove, errs []error) {
	plans = make([]plannedMove, 0, len(requests))
	errs = make([]error, len(requests))
	for i, r := range requests {
		p, err := m.partitionToMove(r, source, rules)
		if err != nil {
			errs[i] = err
			continue
		}
		next, abandoned := p.planMove(r.Replicas)
		if source == fromAPI {
			m.znodeRequests.remove(r.TopicPartition) // this request replaces one of an old tool
		}
		changesNothing := next.Equal(p.assignment) && (p.move == nil || slices.Equal(abandoned, p.move.abandoned))
		if !changesNothing {
			plans = append(plans, plannedMove{request: i, p: p, next: next, abandoned: abandoned})
		}
	}
	return plans, errs
}

var errNotReassigning = fmt.Errorf("No partition reassignment is in progress.: %w", kerr.NoReassignmentInProgress)

// partitionToMove returns the partition of a valid request. The checks have the order of those of
// Kafka's controller.
func (m *mover) partitionToMove(r Reassignment, source requestSource, rules *topicrules.Set) (*partition, error) {
	p, known := m.st.partition(r.TopicPartition)
	if r.Replicas == nil { // a cancellation
		if !known || !p.withoutAbandoned().Reassigning() {
			return nil, errNotReassigning
		}
	} else if err := m.checkTarget(p, r.Replicas, source); err != nil {
		return nil, err
	}
	if !known || p.status == statusDeleting {
		return nil, errUnknownPartition
	}
	factor := p.replicationFactor()
	if r.Replicas == nil || len(r.Replicas) == factor {
		return p, nil
	}
	if r.KeepFactor {
		return nil, apierror.New(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d", factor, len(r.Replicas))
	}
	if err := rules.CheckBounds(topicrules.Change{To: topicrules.Topic{Name: r.Topic, Replicas: len(r.Replicas)}}); err != nil {
		return nil, err
	}
	return p, nil
}

// checkTarget validates target replicas. p is nil if the partition does not exist.
func (m *mover) checkTarget(p *partition, target []int32, source requestSource) error {
	invalid := func(format string, args ...any) error {
		return fmt.Errorf(format+": %w", append(args, kerr.InvalidReplicaAssignment)...)
	}
	if len(target) == 0 {
		return invalid("Empty replica list specified in partition reassignment.")
	}
	for i, id := range target {
		if slices.Contains(target[:i], id) {
			return invalid("Duplicate replica ids in partition reassignment replica list: %s", listOf("ArrayBuffer", target))
		}
	}
	if slices.Min(target) < 0 {
		return invalid("Invalid broker id in replica list: %s", listOf("ArrayBuffer", target))
	}
	if source == fromZnode {
		return nil
	}
	unavailable := func(id int32) bool { return !m.st.brokerAvailable(id) }
	if !slices.ContainsFunc(target, unavailable) {
		return nil
	}
	// A target broker is unavailable. That is allowed if it has a replica already.
	var current zkmeta.ReplicaAssignment
	if p != nil {
		current = p.withoutAbandoned()
	}
	adding := current.ReassignTo(target).Adding
	if slices.ContainsFunc(adding, unavailable) {
		available := slices.DeleteFunc(slices.Sorted(maps.Keys(m.st.brokers)), m.st.shuttingDown)
		return invalid("Replica assignment has brokers that are not alive. Replica list: %s, live broker list: %s",
			listOf("ArrayBuffer", adding), listOf("Set", available))
	}
	return nil
}

// listOf returns ids as Kafka's messages show them, with the name of a Scala collection: "Set(1, 2)".
func listOf(kind string, ids []int32) string { return kind + "(" + text.Join(ids, ", ") + ")" }

func reassignmentError(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return errUnknownPartition
	case errors.Is(err, session.ErrTooLarge):
		return fmt.Errorf("The assignment of topic %s is larger than ZooKeeper accepts. "+
			"Move fewer partitions at once, or raise its jute.maxbuffer.: %w", topic, kerr.InvalidReplicaAssignment)
	}
	return err
}
