package coordinators

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/replica"
)

// Deps are what the coordinators are built from. A field is required unless its comment says what nil means.
type Deps struct {
	BrokerID int32
	Config   *config.Broker
	// GroupLimits has the broker's settings for consumer groups and share groups. nil takes them from Config.
	GroupLimits *groupconfig.Broker
	// GroupSettings returns the settings of one group. nil gives each group the broker's defaults.
	GroupSettings groupconfig.Lookup
	// Features returns the features that are on in the cluster. nil means that none is.
	Features func() feature.Finalized
	Sizes    sizing.Host
	Replicas *replica.Replicas
	View     *cluster.View
	Peers    peer.Sender
	// PartitionsOf reads from ZooKeeper how many partitions a topic has, 0 if it does not exist.
	PartitionsOf func(ctx context.Context, topic string) (int32, error)
	// TopicIDs reads the ids of all topics from ZooKeeper.
	TopicIDs func(ctx context.Context) (map[protocol.TopicID]bool, error)
	// MayReturn reports whether a missing topic could still come back through a restore from a backup. nil means that none can.
	MayReturn func(topic string) bool
	// CreateTopic creates a coordinator's topic. It returns nil if the topic exists or is being created.
	CreateTopic    func(ctx context.Context, topic string) error
	NextProducerID func(ctx context.Context) (int64, error)
	// RecordLosses stores reports about lost records. nil discards them.
	RecordLosses func(context.Context, []replicastatus.Loss) error
	Logger       func(name string) *slog.Logger
}

// Coordinator is one coordinator of a Set.
type Coordinator struct {
	*Kind
	coordinator.Service
}

// New builds the coordinators and subscribes them to the changes of this broker's roles. It must be called before the broker gets
// its first role.
func New(d Deps) (*Set, error) {
	if d.GroupLimits == nil {
		d.GroupLimits = groupconfig.NewBroker(d.Config.GroupProperties)
	}
	if d.Features == nil {
		d.Features = func() feature.Finalized { return feature.Finalized{Epoch: -1} } // −1 is the unknown epoch
	}
	if d.GroupSettings == nil {
		d.GroupSettings = groupconfig.Fixed(&d.GroupLimits.Defaults)
	}
	s := &Set{}
	for i := range kinds {
		k := &kinds[i]
		log := d.Replicas.TopicLog(k.Topic)
		// A batch that ends a transaction is written even if the disk is full. endsTransaction recognizes such batches.
		log.EndsTransaction = k.endsTransaction
		service, err := k.build(s, d, log, d.Logger(k.logger)) // also stores the coordinator in its own field of s
		if err != nil {
			return nil, err
		}
		s.all = append(s.all, Coordinator{k, service})
	}
	s.settler = newSettler(s, d)
	d.Replicas.Subscribe(s.roleChanged)
	d.Replicas.Subscribe(s.settler.roleChanged)
	return s, nil
}

// Start starts the coordinators. If one fails, it stops the earlier ones.
func (s *Set) Start(ctx context.Context) error {
	for i, c := range s.all {
		if err := c.Start(ctx); err != nil {
			stop(s.all[:i])
			return fmt.Errorf("the coordinator of %s: %w", c.Topic, err)
		}
	}
	s.settler.start()
	return nil
}

// Stop stops the coordinators, the last one first.
func (s *Set) Stop(context.Context) error {
	s.settler.stop()
	s.ShareClient.Stop() // it is a client of the share coordinators, and so is not in s.all
	stop(s.all)
	return nil
}

func stop(started []Coordinator) {
	for _, c := range slices.Backward(started) {
		c.Stop()
	}
}

// Budgets returns how much of its limits, such as that of memory, each coordinator uses.
func (s *Set) Budgets() (usages []budget.Usage) {
	for _, c := range s.all {
		usages = append(usages, c.Budgets(c.budget)...)
	}
	return usages
}

// ByKeyType returns the coordinator for a key type of FindCoordinator.
func (s *Set) ByKeyType(keyType int8) (Coordinator, bool) {
	for _, c := range s.all {
		if c.KeyType == keyType {
			return c, true
		}
	}
	return Coordinator{}, false
}

// ByTopic returns the coordinator that an internal topic belongs to.
func (s *Set) ByTopic(topic string) (Coordinator, bool) {
	for _, c := range s.all {
		if c.Topic == topic {
			return c, true
		}
	}
	return Coordinator{}, false
}

// roleChanged passes a new role in a partition to the coordinator whose topic has that partition, if there is one.
func (s *Set) roleChanged(e replica.RoleEvent) {
	if c, ok := s.ByTopic(e.Partition.Topic); ok {
		c.RoleChanged(coordinator.RoleChange{
			Partition: e.Partition,
			Epoch:     e.Epoch,
			Leader:    e.Role == replica.Leader,
			Deleted:   e.Cause == replica.Deleted,
		})
	}
}

// MetadataChanged tells every coordinator of created and deleted topics.
func (s *Set) MetadataChanged(change coordinator.MetadataChange) {
	for _, c := range s.all {
		c.MetadataChanged(change)
	}
}

// MarkerWritten must be called once a transaction marker is written to a partition and cannot be lost. If the partition is in a
// coordinator's topic, it passes the marker to that coordinator.
func (s *Set) MarkerWritten(tp protocol.TopicPartition, m coordinator.Marker) {
	if c, ok := s.ByTopic(tp.Topic); ok {
		c.MarkerWritten(tp.Partition, m)
	}
}
