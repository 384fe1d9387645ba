package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// CreatePartitions adds partitions to topics, and waits for their leaders as Create does. It does not wait for leaders of
// the old partitions. Errors are in the order of the requests.
func (m *Manager) CreatePartitions(ctx context.Context, requests []CreatePartitionsRequest, timeout time.Duration, validateOnly bool) []error {
	began := time.Now()
	errs := make([]error, len(requests))
	firstNew := make([]int32, len(requests)) // the number of each topic's first new partition
	// The brokers are read from ZooKeeper at most once for all topics.
	registered := sync.OnceValues(func() ([]brokerMetadata, error) { return m.registeredBrokers(ctx) })
	rules := m.newRuleCheck(ctx)
	partitions := func(i int) int { return int(requests[i].Count) }
	forEachByPartitions(len(requests), partitions, func(i int) {
		firstNew[i], errs[i] = m.createPartitions(ctx, requests[i], registered, rules, validateOnly)
	})
	if !validateOnly {
		m.await(ctx, began, timeout, errs, func(s *cluster.Snapshot, i int) bool {
			return hasLeaders(s, requests[i].Name, firstNew[i], requests[i].Count)
		})
	}
	return errs
}

func (m *Manager) registeredBrokers(ctx context.Context) ([]brokerMetadata, error) {
	live, _, err := m.zk.Brokers.List(ctx, nil) // leaves out malformed registrations
	brokers := make([]brokerMetadata, len(live))
	for i, b := range live {
		brokers[i] = brokerMetadata{id: b.ID, rack: b.Rack, rackNameIsEmpty: b.EmptyRack}
	}
	return brokers, err
}

// errValidated aborts the update of a topic's znode if the request is valid and the client only asked for validation.
var errValidated = errors.New("validated")

// createPartitions adds partitions to one topic, and returns the number of the first new one. registered returns the
// registered brokers.
func (m *Manager) createPartitions(ctx context.Context, req CreatePartitionsRequest,
	registered func() ([]brokerMetadata, error), rules *ruleCheck, validateOnly bool,
) (first int32, err error) {
	if err := m.checkMayGrow(ctx, req); err != nil {
		return 0, err
	}
	overrides, err := m.zk.Configs.Get(ctx, zkmeta.TopicConfig(req.Name))
	if err != nil {
		return 0, err
	}
	if err := checkMirroredExpansion(req, overrides); err != nil {
		return 0, err
	}
	brokers, err := registered()
	if err != nil {
		return 0, err
	}
	refusal := rules.checkGrowth(req, overrides)
	counted := false // Update may call its function more than once, but the quota is taken only once
	err = m.zk.Topics.Update(ctx, req.Name, func(t *zkmeta.TopicAssignment) error {
		added, err := m.planPartitions(req, t.Partitions, brokers)
		if err != nil {
			return err
		}
		if refusal != nil { // it comes after Kafka's errors, such as that the topic has these partitions already
			return refusal
		}
		if validateOnly {
			return errValidated
		}
		if !counted {
			if err := quota.Take(ctx, len(added)); err != nil {
				return err
			}
			counted = true
		}
		first = int32(len(t.Partitions))
		for i, replicas := range added {
			t.Partitions[first+int32(i)] = zkmeta.ReplicaAssignment{Replicas: replicas}
		}
		return nil
	})
	switch {
	case errors.Is(err, errValidated):
		return 0, nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return 0, apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", req.Name)
	case errors.Is(err, session.ErrTooLarge):
		return 0, assignmentTooLarge(int(req.Count))
	case err != nil:
		return first, err
	}
	m.cfg.Logger.Debug("added partitions to a topic", "topic", req.Name, "partitions", req.Count)
	return first, nil
}

func (m *Manager) checkMayGrow(ctx context.Context, req CreatePartitionsRequest) error {
	if !isValidPath(req.Name) {
		return kerr.UnknownServerError // Kafka's response: its ZooKeeper client rejects the path
	}
	if protocol.ValidateTopicName(req.Name) != nil {
		return apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", req.Name)
	}
	if err := checkTieringTopicExpansion(req.Name); err != nil {
		return err
	}
	if err := m.cfg.CheckNewPartitions(req.Name); err != nil {
		return err
	}
	deleting, err := m.zk.Topics.DeletionRequested(ctx, req.Name)
	if err != nil {
		return err
	}
	if deleting {
		return apierror.New(kerr.InvalidTopicException, "The topic is queued for deletion.")
	}
	return m.checkRelayExpansion(ctx, req)
}

func isValidPath(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part == "." || part == ".." || strings.ContainsRune(part, 0) {
			return false
		}
	}
	return true
}

// planPartitions validates the request, in the order of Kafka's checks, and assigns the
// replicas of the new partitions.
func (m *Manager) planPartitions(req CreatePartitionsRequest, existing map[int32]zkmeta.ReplicaAssignment, brokers []brokerMetadata,
) ([][]int32, error) {
	for _, p := range existing {
		if p.Reassigning() {
			return nil, apierror.New(kerr.ReassignmentInProgress, "A partition reassignment is in progress for the topic '%s'.", req.Name)
		}
	}
	old := int32(len(existing))
	switch {
	case old == 0:
		return nil, apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", req.Name)
	case req.Count < old:
		return nil, apierror.New(kerr.InvalidPartitions, "Topic currently has %d partitions, which is higher than the requested %d.", old, req.Count)
	case req.Count == old:
		return nil, apierror.New(kerr.InvalidPartitions, "Topic already has %d partitions.", old)
	}
	partition0, ok := existing[0]
	if !ok || slices.Max(slices.Collect(maps.Keys(existing))) != old-1 {
		return nil, errors.New("topic " + req.Name + ": its partitions are not numbered from 0 without gaps")
	}
	added := req.Count - old
	factor := len(partition0.Replicas)
	if req.Assignment != nil {
		return req.Assignment, checkRequestedAssignment(req, int(old), factor, int(added), brokers)
	}
	// As in Kafka, the round-robin placement continues as if it had begun at the first replica of partition 0. brokers is
	// sorted by id. If that replica's broker is gone, it begins at the next higher id, or else at the first broker.
	start := max(0, slices.IndexFunc(brokers, func(b brokerMetadata) bool { return b.id >= partition0.Replicas[0] }))
	return m.placeAlsoOnStopped(brokers, added, factor, placementStart{index: start, replicaShift: start, partition: int(old)})
}

// checkRequestedAssignment validates the assignment in a request. Unlike in Create, all its brokers must be alive. The parameters
// old and added count the topic's existing and new partitions, and factor is its replication factor.
func checkRequestedAssignment(req CreatePartitionsRequest, old, factor, added int, brokers []brokerMetadata) error {
	lives := func(id int32) bool {
		return slices.ContainsFunc(brokers, func(b brokerMetadata) bool { return b.id == id })
	}
	var unknown []int32
	for _, id := range slices.Concat(req.Assignment...) {
		if !lives(id) && !slices.Contains(unknown, id) {
			unknown = append(unknown, id)
		}
	}
	if len(unknown) > 0 {
		return apierror.New(kerr.InvalidReplicaAssignment, "Unknown broker(s) in replica assignment: %s.", text.Join(unknown, ", "))
	}
	if len(req.Assignment) != added {
		return apierror.New(kerr.InvalidReplicaAssignment, "Increasing the number of partitions by %d but %d assignments provided.",
			added, len(req.Assignment))
	}
	var numbers, factors []int32 // the partitions with a wrong replication factor, and their factors
	for i, replicas := range req.Assignment {
		number := int32(old + i)
		if len(replicas) == 0 {
			return apierror.New(kerr.InvalidReplicaAssignment, "Cannot have replication factor of 0 for partition id %d.", number)
		}
		for j, id := range replicas {
			if slices.Contains(replicas[:j], id) {
				return apierror.New(kerr.InvalidReplicaAssignment,
					"Duplicate brokers not allowed in replica assignment: %s for partition id %d.", text.Join(replicas, ", "), number)
			}
		}
		if len(replicas) != factor {
			numbers = append(numbers, number)
			factors = append(factors, int32(len(replicas)))
		}
	}
	if len(numbers) > 0 {
		return apierror.New(kerr.InvalidReplicaAssignment, "Inconsistent replication factor between partitions, "+
			"partition 0 has %d while partitions [%s] have replication factors [%s], respectively.",
			factor, text.Join(numbers, ", "), text.Join(factors, ", "))
	}
	return nil
}
