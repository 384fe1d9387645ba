package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// witness asks a single broker for its view of the cluster.
type witness struct{ client *kgo.Client }

func (c Cluster) witnesses() (all []witness, err error) {
	for _, broker := range c {
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr))
		if err != nil {
			return nil, err
		}
		all = append(all, witness{client})
	}
	return all, nil
}

func closeAll(witnesses []witness) {
	for _, w := range witnesses {
		w.client.Close()
	}
}

// describe returns the broker's metadata of a topic, or of no topic.
func (w witness) describe(ctx context.Context, topics ...string) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		request.Topics = append(request.Topics, topic)
	}
	response, err := w.client.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.MetadataResponse), nil
}

// until checks one topic after the other. It waits until all partitions of the topic meet the
// condition. The condition must stay true once it is, because until does not check a topic
// again.
func (w witness) until(limit time.Duration, topics []string, is func(topic string, p kmsg.MetadataResponseTopicPartition) bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for _, topic := range topics {
		differs := func(p kmsg.MetadataResponseTopicPartition) bool { return !is(topic, p) }
		var err error
		hasEnded := poll.Within(limit).Reaches(func() bool {
			var m *kmsg.MetadataResponse
			m, err = w.describe(ctx, topic)
			if err != nil {
				return true
			}
			partitions := m.Topics[0].Partitions
			return len(partitions) > 0 && !slices.ContainsFunc(partitions, differs)
		})
		if !hasEnded {
			err = context.DeadlineExceeded
		}
		if err != nil {
			return fmt.Errorf("partitions of %s are not as they should be: %w", topic, err)
		}
	}
	return nil
}

// UntilAll waits until all brokers report that all partitions meet the condition.
func (c Cluster) UntilAll(limit time.Duration, topics []string, is func(topic string, p kmsg.MetadataResponseTopicPartition) bool) error {
	witnesses, err := c.witnesses()
	if err != nil {
		return err
	}
	defer closeAll(witnesses)
	seen := make(chan error, len(witnesses))
	for _, w := range witnesses {
		go func() { seen <- w.until(limit, topics, is) }()
	}
	for range witnesses {
		err = errors.Join(err, <-seen)
	}
	return err
}

// UntilLed waits until all brokers know a leader for each partition of the topics.
func (c Cluster) UntilLed(topics ...string) error {
	return c.UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 })
}

func (c Cluster) UntilComplete() error {
	witnesses, err := c.witnesses()
	if err != nil {
		return err
	}
	defer closeAll(witnesses)
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Settle)
	defer cancel()
	for _, w := range witnesses {
		for known := 0; known < len(c); {
			m, err := w.describe(ctx)
			if err != nil {
				return err
			}
			known = len(m.Brokers)
			time.Sleep(10 * time.Millisecond)
		}
	}
	return nil
}

// AllInSync fails if a topic has lost an in-sync replica. The measured values would then be for
// fewer replicas than stated.
func (c Cluster) AllInSync(topic string) error {
	witnesses, err := c[:1].witnesses()
	if err != nil {
		return err
	}
	defer closeAll(witnesses)
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	m, err := witnesses[0].describe(ctx, topic)
	if err != nil {
		return err
	}
	for _, p := range m.Topics[0].Partitions {
		if len(p.ISR) < len(c) {
			return fmt.Errorf("%s-%d has %d in-sync replicas on %d brokers", topic, p.Partition, len(p.ISR), len(c))
		}
	}
	return nil
}

// SettleCluster restarts the brokers that have ended. It waits until every replica is in sync and
// every partition is led by its preferred replica, so each round begins in the same state.
func SettleCluster(b *Bench, subject string, topics []string) (Cluster, error) {
	c := b.Running[subject]
	for i, broker := range c {
		if broker.Ended() {
			b.Progress.Say(fmt.Sprintf("starting %s, broker %d", subject, i+1))
			c[i] = b.Launch(subject, broker.Options)
		}
	}
	b.Progress.Say("until all replicas are in sync: " + subject)
	err := c.UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == len(c) })
	if err != nil {
		return nil, err
	}
	if err := setup.WithAdmin(c.Addr(), setup.ElectPreferred); err != nil {
		return nil, err
	}
	return c, c.UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == p.Replicas[0] })
}

func (c Cluster) Led(topics []string, id int) (n int, err error) {
	witnesses, err := c[:1].witnesses()
	if err != nil {
		return 0, err
	}
	defer closeAll(witnesses)
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	m, err := witnesses[0].describe(ctx, topics...)
	if err != nil {
		return 0, err
	}
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			if int(p.Leader) == id {
				n++
			}
		}
	}
	return n, nil
}

// Without returns the cluster without one broker. Broker ids begin with 1.
func (c Cluster) Without(id int) Cluster {
	return slices.DeleteFunc(slices.Clone(c), func(b *harness.Broker) bool { return b == c[id-1] })
}

// UntilLedByOthers waits until all other brokers report new leaders for the partitions of one
// broker.
func (c Cluster) UntilLedByOthers(limit time.Duration, topics []string, id int) error {
	return c.Without(id).UntilAll(limit, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && int(p.Leader) != id
	})
}
