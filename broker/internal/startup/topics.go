// Package startup has the last steps before a broker serves clients: it creates the configured topics,
// and waits for the cluster's metadata.
package startup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// createTimeout is how long the start waits for enough brokers, and for the leaders of new topics.
const createTimeout = 30 * time.Second

// TopicCreator creates the topics that the settings ask for.
type TopicCreator struct {
	Settings  *config.Broker
	ZooKeeper *zkmeta.Topics
	Manager   *topics.Manager
	View      *cluster.View
	Logger    *slog.Logger
}

// Create creates the topics of gracchus.create.topics. Those that exist stay as they are.
func (c *TopicCreator) Create(ctx context.Context) error {
	wanted := c.Settings.Topics.Create
	if len(wanted) == 0 {
		return nil
	}
	existing, err := c.ZooKeeper.List(ctx, nil)
	if err != nil {
		return err
	}
	wanted = slices.DeleteFunc(slices.Clone(wanted), func(t config.NewTopic) bool { return slices.Contains(existing, t.Name) })
	wanted, err = c.awaitReplicas(ctx, wanted)
	if err != nil {
		return err
	}
	if len(wanted) == 0 {
		return nil
	}
	requests := make([]topics.CreateRequest, len(wanted))
	for i, t := range wanted {
		requests[i] = topics.CreateRequest{Name: t.Name, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
		for name, value := range c.Settings.NewTopicConfigs[t.Name] {
			requests[i].Configs = append(requests[i].Configs, topics.ConfigOp{Name: name, Value: &value})
		}
	}
	const validateOnly = false
	var errs []error
	for _, r := range c.Manager.Create(ctx, requests, createTimeout, validateOnly) {
		switch {
		case errors.Is(r.Err, kerr.TopicAlreadyExists): // another broker was faster
		case errors.Is(r.Err, kerr.RequestTimedOut):
			c.Logger.Warn("a new topic has no leaders yet", "topic", r.Name)
		case errors.Is(r.Err, kerr.PolicyViolation):
			// ZooKeeper was restored from a backup that lacks this topic, but brokers still have its records. The operator must
			// decide what happens to them.
			c.Logger.Warn("a topic is not created", "topic", r.Name, "err", r.Err)
		case r.Err != nil:
			errs = append(errs, fmt.Errorf("create topic %s: %w", r.Name, r.Err))
		default:
			c.Logger.Info("created a topic", "topic", r.Name, "partitions", r.Partitions, "replicas", r.ReplicationFactor)
		}
	}
	return errors.Join(errs...)
}

// awaitReplicas waits up to createTimeout until there are enough brokers for the replicas. It returns the topics that can be
// created. The other topics are left to a broker that starts later with the same setting.
func (c *TopicCreator) awaitReplicas(ctx context.Context, wanted []config.NewTopic) ([]config.NewTopic, error) {
	replicasOf := func(t config.NewTopic) int {
		if t.ReplicationFactor < 0 { // not given
			return int(c.Settings.Topics.DefaultReplicationFactor)
		}
		return int(t.ReplicationFactor)
	}
	// No other broker can ever reach an embedded ZooKeeper that has no listener.
	aloneForGood := c.Settings.ZooKeeper.Embedded && c.Settings.ZooKeeper.EmbeddedListen == ""
	maxReplicas := 1
	for _, t := range wanted {
		maxReplicas = max(maxReplicas, replicasOf(t))
		if replicasOf(t) > 1 && aloneForGood {
			return nil, fmt.Errorf("topic %s cannot have %d replicas, because no other broker can join this one: "+
				"set gracchus.zookeeper.listen, or use one replica", t.Name, replicasOf(t))
		}
	}
	bounded, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	// A timeout is no error: the topics that lack brokers are logged below.
	view, _ := c.View.Wait(bounded, func(s *cluster.Snapshot) bool { return len(s.Brokers()) >= maxReplicas })
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	replicasByName := map[string]int{} // for the targets of relay topics below
	for _, t := range wanted {
		replicasByName[t.Name] = replicasOf(t)
	}
	return slices.DeleteFunc(wanted, func(t config.NewTopic) bool {
		brokersNeeded := replicasOf(t)
		// A relay topic is created only if its targets can be created too.
		if relay, _ := relayconfig.Parse(c.Settings.NewTopicConfigs[t.Name]); relay != nil {
			for _, target := range relay.NamedTopics() {
				brokersNeeded = max(brokersNeeded, replicasByName[target])
			}
		}
		if brokersNeeded <= len(view.Brokers()) {
			return false
		}
		c.Logger.Warn("a topic is not created, because it needs more brokers; the next one that starts with this setting creates it",
			"topic", t.Name, "replicas", brokersNeeded, "brokers", len(view.Brokers()))
		return true
	}), nil
}
