package coordinators

import (
	"log/slog"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Kind describes one of the broker's coordinators. The variable kinds lists them all. A "key" is what a coordinator is found by,
// such as a group id.
type Kind struct {
	Topic   string // the internal topic that has its state
	KeyType int8   // in FindCoordinator
	// KeyResource is the resource type of a key in ACLs. FindCoordinator needs Describe on the key. If the type is
	// acl.Cluster, FindCoordinator needs ClusterAction instead, so only brokers may ask.
	KeyResource acl.ResourceType

	budget string                                   // the name of its memory budget in the metrics
	logger string                                   // the name of Kafka's logger for it
	topic  func(cfg *config.Broker) topics.Internal // how Topic is created
	// build builds the coordinator, and stores it in s, which has a field for each coordinator.
	build func(s *Set, d Deps, log coordinator.Log, logger *slog.Logger) (coordinator.Service, error)
	// endsTransaction, if set, reports whether a batch of Topic ends a transaction. Such a batch is written even to a full disk.
	endsTransaction func(record.Batch) bool
}

// InternalTopics returns the topics of all coordinators.
func InternalTopics() []string {
	names := make([]string, len(kinds))
	for i := range kinds {
		names[i] = kinds[i].Topic
	}
	return names
}

// IsInternalTopic reports whether a topic belongs to a coordinator. Clients may not write to it.
func IsInternalTopic(name string) bool {
	return slices.ContainsFunc(kinds, func(k Kind) bool { return k.Topic == name })
}

// InternalTopic returns how a coordinator's topic is created. It returns false for other topics.
func InternalTopic(cfg *config.Broker, name string) (topics.Internal, bool) {
	for i := range kinds {
		if kinds[i].Topic == name {
			return kinds[i].topic(cfg), true
		}
	}
	return topics.Internal{}, false
}
