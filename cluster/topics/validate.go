package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ValidateName is protocol.ValidateTopicName with Kafka's messages for the client.
func ValidateName(name string) error {
	if protocol.ValidateTopicName(name) == nil {
		return nil
	}
	var reason string
	switch {
	case name == "":
		reason = "the empty string is not allowed"
	case name == "." || name == "..":
		reason = "'" + name + "' is not allowed"
	case len(name) > protocol.MaxTopicNameLength:
		reason = fmt.Sprintf("the length of '%s' is longer than the max allowed length %d", name, protocol.MaxTopicNameLength)
	default:
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	}
	return apierror.New(kerr.InvalidTopicException, "Topic name is invalid: %s", reason)
}

// checkName rejects a name for a new topic that is invalid, or whose topic is being deleted. It also rejects a name that collides
// with an existing one, see collisions.go. refresh brings m.collisions up to date.
func (m *Manager) checkName(ctx context.Context, name string, refresh func() error) error {
	if err := ValidateName(name); err != nil {
		return err
	}
	deleting, err := m.zk.Topics.DeletionRequested(ctx, name)
	if err != nil {
		return err
	}
	if deleting {
		return apierror.New(kerr.TopicAlreadyExists, "Topic '%s' is marked for deletion.", name)
	}
	if !m.collisions.canCollide(name) {
		return nil // an existing topic of this name is detected later, when the creation of its znode fails
	}
	if err := refresh(); err != nil {
		return err
	}
	return m.collisions.check(name)
}

// checkAssignment validates the assignment in a request. Partitions must be numbered from 0
// without gaps, and all must have the same number of replicas, on different brokers. As in
// Kafka, the brokers need not be alive. byPartition has the replicas of each partition number; the result has them as a list.
func checkAssignment(byPartition map[int32][]int32) ([][]int32, error) {
	var factors []int
	for _, replicas := range byPartition {
		if !slices.Contains(factors, len(replicas)) {
			factors = append(factors, len(replicas))
		}
	}
	if len(factors) != 1 {
		return nil, apierror.New(kerr.InvalidReplicaAssignment, "All partitions should have the same number of replicas")
	}
	for _, replicas := range byPartition {
		for i, id := range replicas {
			if slices.Contains(replicas[:i], id) {
				return nil, apierror.New(kerr.InvalidReplicaAssignment, "Duplicate replica assignment found: %s",
					assignmentText(byPartition))
			}
		}
	}
	assignment := make([][]int32, len(byPartition))
	for number, replicas := range byPartition {
		if number < 0 || int(number) >= len(byPartition) {
			return nil, apierror.New(kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		// Kafka accepts an empty list and a negative id, but its controller then fails on the topic.
		if len(replicas) == 0 {
			return nil, apierror.New(kerr.InvalidReplicaAssignment, "Cannot have replication factor of 0 for partition id %d.", number)
		}
		if slices.Min(replicas) < 0 {
			return nil, apierror.New(kerr.InvalidReplicaAssignment, "Invalid broker id in replica list: %s", text.Join(replicas, ", "))
		}
		assignment[number] = replicas
	}
	return assignment, nil
}

// assignmentText formats an assignment like a Scala map, as Kafka's error message does.
func assignmentText(byPartition map[int32][]int32) string {
	var parts []string
	for _, number := range slices.Sorted(maps.Keys(byPartition)) {
		parts = append(parts, fmt.Sprintf("%d -> ArrayBuffer(%s)", number, text.Join(byPartition[number], ", ")))
	}
	return "HashMap(" + strings.Join(parts, ", ") + ")"
}

func configValues(ops []ConfigOp) (map[string]string, error) {
	values := make(map[string]string, len(ops))
	var nulls []string
	for _, o := range ops {
		if o.Value == nil {
			nulls = append(nulls, o.Name)
			continue
		}
		values[o.Name] = *o.Value
	}
	if len(nulls) > 0 {
		return nil, apierror.New(kerr.InvalidConfig, "Null value not supported for topic configs: %s", strings.Join(nulls, ","))
	}
	return values, nil
}

// checkFeature returns an error unless every broker has at least the given level of a feature. The function refuse builds that error
// from a format and its arguments. The levels are read from the brokers' registrations, because the znode /feature lags behind those.
func checkFeature(ctx context.Context, zk *zkmeta.Client, name string, level int16, refuse func(string, ...any) error) error {
	live, unreadable, err := zk.Brokers.List(ctx, nil)
	if err != nil {
		return err
	}
	if len(unreadable) > 0 {
		return refuse("every broker needs the feature %s %d, and the registration of one cannot be read", name, level)
	}
	var lacking []int32
	for _, b := range live {
		if b.Features[name].Max < level {
			lacking = append(lacking, b.ID)
		}
	}
	if len(lacking) > 0 {
		return refuse("every broker needs the feature %s %d; first replace the brokers that lack it: %s",
			name, level, text.Join(lacking, ", "))
	}
	return nil
}
