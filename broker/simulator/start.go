package simulator

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/internal/testkit/smallcluster"
)

// This file has the functions for a test that only needs a cluster. Each waits until the cluster is ready, and fails the
// test otherwise. Only the goroutine of the test may call them.

const shownLogLines = 200

// Start starts a cluster, by default of one broker. Call it inside synctest.Test. It returns when clients can use all
// brokers and topics. The cluster stops when the test ends. If the test has failed, its output has the end of the brokers' log.
func Start(t *testing.T, opts ...Option) *Cluster {
	t.Helper()
	o := options{brokers: 1, properties: map[string]string{}}
	for _, set := range opts {
		set(&o)
	}
	log := &Log{}
	c := New(t, Config{
		Brokers:    o.brokers,
		Seed:       1,
		Logger:     slog.New(slog.NewTextHandler(log, nil)),
		Properties: merged(smallcluster.Properties(o.brokers), o.properties),
	})
	c.Log = log
	t.Cleanup(func() {
		c.Close()
		c.Report()
		if t.Failed() {
			t.Logf("The end of the brokers' log:\n%s", log.tail(shownLogLines))
		}
	})
	for _, n := range c.Nodes {
		n.properties = merged(n.properties, o.securityProperties(int(n.ID)))
	}
	if err := checkProperties(c.Nodes[0].allProperties()); err != nil {
		t.Fatal(err)
	}
	c.RemoveDelays()
	c.StartNodes()
	c.awaitReady()
	c.createTopics(&o)
	return c
}

// RemoveDelays lets all messages between the cluster's hosts arrive at once.
func (c *Cluster) RemoveDelays() {
	hosts := c.hosts()
	for _, from := range hosts {
		for _, to := range hosts {
			c.Net.SetQuality(from, to, simnet.Quality{})
		}
	}
}

// checkProperties also rejects unknown properties, of which a broker only warns.
func checkProperties(properties map[string]string) error {
	_, report, err := config.Parse(properties)
	if err != nil {
		return err
	}
	if len(report.Unknown) > 0 {
		return fmt.Errorf("unknown properties: %v", report.Unknown)
	}
	return nil
}

func (c *Cluster) createTopics(o *options) {
	c.T.Helper()
	client := c.Client(kgo.SeedBrokers(o.internalAddress(1))) // it needs no login there
	defer client.Close()
	for _, topic := range o.topics {
		CreateTopicWithReplicas(c.T, client, int16(smallcluster.Replicas(o.brokers)), topic.name, topic.partitions, nil)
	}
	c.awaitReady(o.topics...)
}

// StopBroker stops a broker cleanly. It returns when the other brokers know that.
func (c *Cluster) StopBroker(id int) {
	c.T.Helper()
	c.runningNode(id).Stop()
	c.awaitReady()
}

// KillBroker ends a broker like kill -9. It returns when the other brokers know that. [Node.Kill] returns at once.
func (c *Cluster) KillBroker(id int) {
	c.T.Helper()
	c.runningNode(id).Kill()
	c.awaitReady()
}

// StartBroker starts a broker again, with the same address and data. It returns when its replicas are in sync.
func (c *Cluster) StartBroker(id int) {
	c.T.Helper()
	n := c.Nodes[id-1]
	if n.process != nil {
		c.T.Fatalf("broker %d runs already", id)
	}
	n.Start()
	c.awaitReady()
}

func (c *Cluster) runningNode(id int) *Node {
	c.T.Helper()
	n := c.Nodes[id-1]
	if n.process == nil {
		c.T.Fatalf("broker %d is stopped already", id)
	}
	return n
}

// awaitReady waits until each node that has a process runs a broker with complete metadata.
func (c *Cluster) awaitReady(topics ...topicOption) {
	c.T.Helper()
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.process == nil })
	for _, n := range running {
		poll.UntilNil(c.T, fmt.Sprintf("broker %d is ready", n.ID), func() error {
			b := n.Broker()
			if b == nil {
				return errors.New("it has not started")
			}
			return checkMetadata(b.Parts().View.Snapshot(), len(running), topics)
		})
	}
}

// checkMetadata returns an error that says what a broker's metadata still lacks.
func checkMetadata(known *cluster.Snapshot, brokers int, topics []topicOption) error {
	if n := len(known.Brokers()); n != brokers {
		return fmt.Errorf("it knows %d brokers, and %d run", n, brokers)
	}
	if _, runs := known.Broker(known.ControllerID()); !runs {
		return errors.New("it knows no controller")
	}
	for _, topic := range topics {
		if _, exists := known.Topic(topic.name); !exists {
			return fmt.Errorf("it does not know the topic %s", topic.name)
		}
	}
	for topic := range known.Topics() {
		for i := range topic.Partitions {
			if err := checkPartition(known, &topic.Partitions[i]); err != nil {
				return fmt.Errorf("%s-%d: %w", topic.Name, topic.Partitions[i].ID, err)
			}
		}
	}
	return nil
}

// checkPartition returns an error unless a running broker leads the partition, and the ISR has exactly the running replicas.
func checkPartition(known *cluster.Snapshot, p *cluster.Partition) error {
	isOnline := func(id int32) bool { return known.IsOnline(p, id) }
	if p.Leader == cluster.NoLeader && !slices.ContainsFunc(p.ISR, isOnline) {
		return nil // all in-sync replicas are stopped, so waiting would not bring a leader
	}
	if !isOnline(p.Leader) {
		return errors.New("no running broker leads it")
	}
	for _, id := range p.Replicas {
		if isOnline(id) != slices.Contains(p.ISR, id) {
			return fmt.Errorf("the ISR %v is outdated for broker %d", p.ISR, id)
		}
	}
	return nil
}
