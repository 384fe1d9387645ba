package brokertest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/testkit/smallcluster"
)

// startLimit is how long a cluster may take to create the topics, and to agree on its state.
const startLimit = 30 * time.Second

func (c *Cluster) createTopics(ctx context.Context) error {
	if len(c.options.topics) == 0 {
		return nil
	}
	if err := c.settle(ctx); err != nil { // replicas can be placed only on brokers that are known to the cluster
		return err
	}
	client, err := c.client(c.hosts[:1])
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = int32(startLimit.Milliseconds())
	for _, wanted := range c.options.topics {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic = wanted.name
		t.NumPartitions = int32(wanted.partitions)
		t.ReplicationFactor = int16(smallcluster.Replicas(c.options.brokers))
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("create the topics: %w", err)
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			if t.ErrorMessage != nil {
				err = fmt.Errorf("%w (%s)", err, *t.ErrorMessage)
			}
			return fmt.Errorf("create topic %q: %w", t.Topic, err)
		}
	}
	return nil
}

// settle waits until the metadata of each running broker is complete: it lists all running brokers and the created topics,
// and each partition has a leader and all its running replicas in sync. The metadata of a single broker is complete from
// the start.
func (c *Cluster) settle(ctx context.Context, created ...topic) error {
	if c.options.brokers == 1 {
		return nil
	}
	running := c.running()
	if len(running) == 0 {
		return nil
	}
	client, err := c.client(running)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for _, b := range client.SeedBrokers() {
		for {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b)
			if err == nil {
				err = unsettled(resp, len(running), created)
			}
			if err == nil {
				break
			}
			if async.Sleep(ctx, 2*time.Millisecond) != nil {
				return fmt.Errorf("the cluster is not complete after %v: %w", startLimit, err)
			}
		}
	}
	return nil
}

// unsettled returns an error that says what is still missing in a broker's metadata, or nil if it is complete.
func unsettled(known *kmsg.MetadataResponse, running int, created []topic) error {
	if len(known.Brokers) != running {
		return fmt.Errorf("%d brokers know each other, and %d run", len(known.Brokers), running)
	}
	if known.ControllerID < 0 {
		return fmt.Errorf("there is no controller")
	}
	for _, c := range created {
		if !slices.ContainsFunc(known.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == c.name }) {
			return fmt.Errorf("topic %s is not known yet", c.name)
		}
	}
	for _, t := range known.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				isOnline := func(id int32) bool { return !slices.Contains(p.OfflineReplicas, id) }
				if !slices.ContainsFunc(p.ISR, isOnline) {
					continue // all its in-sync replicas are stopped, so waiting would not bring a leader
				}
				return fmt.Errorf("partition %d of topic %s has no leader", p.Partition, *t.Topic)
			}
			if len(p.ISR)+len(p.OfflineReplicas) < len(p.Replicas) { // a running replica is not in sync
				return fmt.Errorf("partition %d of topic %s has %d of %d replicas in sync",
					p.Partition, *t.Topic, len(p.ISR), len(p.Replicas))
			}
		}
	}
	return nil
}

// client returns a client for these hosts. It uses their listener between brokers, which has no TLS and no authentication.
func (c *Cluster) client(hosts []*host) (*kgo.Client, error) {
	var addresses []string
	for _, h := range hosts {
		addresses = append(addresses, h.brokers)
	}
	return kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(10*time.Millisecond))
}
