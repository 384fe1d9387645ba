package manybrokers

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	Racks          = 3
	partitionsEach = 3  // that a broker leads
	startTogether  = 10 // brokers
)

// rackedCluster is a cluster of any size in three racks. It has its own ZooKeeper, which counts only its requests.
type rackedCluster struct {
	b         *runner.Bench
	subject   string
	brokers   runner.Cluster
	server    *harness.ZooKeeperServer
	zookeeper *zkwatch.Observer
	topic     string  // "" until createTopic
	victims   []int32 // the brokers that have failed
}

// startRacked starts brokers without a topic. The caller must destroy the cluster.
func startRacked(b *runner.Bench, subject string, size int) (*rackedCluster, error) {
	c := &rackedCluster{b: b, subject: subject, server: harness.StartZooKeeper(b)}
	var all []harness.Options
	for i := range size {
		all = append(all, c.options(i+1))
	}
	for some := range slices.Chunk(all, startTogether) {
		c.say(fmt.Sprintf("%d of %d brokers run", len(c.brokers), size))
		c.brokers = append(c.brokers, harness.StartTogether(b, some)...)
		b.Running[subject] = c.brokers
	}
	var err error
	c.zookeeper, err = zkwatch.Observe(c.server.Addr())
	return c, err
}

func (c *rackedCluster) options(id int) harness.Options {
	o := c.b.Options(
		fmt.Sprint("broker.id=", id),
		fmt.Sprint("broker.rack=rack-", id%Racks),
		fmt.Sprint("default.replication.factor=", Racks),
		fmt.Sprint("zookeeper.session.timeout.ms=", c.b.Scale.RackedSession.Milliseconds()),
		"zookeeper.connection.timeout.ms=60000",
	)
	o.ZooKeeper = c.server.Addr()
	if c.subject == results.Earlier {
		o.Binary = c.b.Against
	}
	return o
}

func (c *rackedCluster) destroy() {
	if c.zookeeper != nil {
		c.zookeeper.Close()
	}
	for _, broker := range c.brokers {
		broker.Pause() // otherwise the others evict each broker that is killed
	}
	c.brokers.Destroy()
	c.server.Kill()
}

func (c *rackedCluster) say(what string) { c.b.Progress.Say(what + ": " + c.subject) }

func (c *rackedCluster) createTopic() error {
	c.topic = c.b.Topic()
	return setup.CreateTopics(c.brokers.Addr(), partitionsEach*len(c.brokers), c.topic)
}

// settle restarts the brokers that have ended, and waits until the cluster is healthy and at rest.
func (c *rackedCluster) settle() error {
	c.say("until the cluster is healthy")
	for i, broker := range c.brokers {
		if broker.Ended() {
			c.brokers[i] = harness.StartGracchus(c.b, broker.Options)
		}
	}
	if err := c.untilEach("all brokers are there and in sync", c.inSync); err != nil {
		return err
	}
	if c.topic != "" {
		if err := setup.WithAdmin(c.brokers.Addr(), setup.ElectPreferred); err != nil {
			return err
		}
		if err := c.untilEach("the preferred replicas lead", c.preferredLead); err != nil {
			return err
		}
	}
	time.Sleep(c.b.Scale.Idle)
	return nil
}

func (c *rackedCluster) inSync(m *kmsg.MetadataResponse) bool {
	return len(m.Brokers) == len(c.brokers) && allPartitions(m, func(p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == Racks
	})
}

func (c *rackedCluster) preferredLead(m *kmsg.MetadataResponse) bool {
	return allPartitions(m, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == p.Replicas[0] })
}

// allPartitions reports whether all topics of a response exist, and all their partitions meet a condition.
func allPartitions(m *kmsg.MetadataResponse, is func(kmsg.MetadataResponseTopicPartition) bool) bool {
	for _, topic := range m.Topics {
		if len(topic.Partitions) == 0 {
			return false
		}
		for _, p := range topic.Partitions {
			if !is(p) {
				return false
			}
		}
	}
	return true
}

// untilEach asks one broker after the other. Requests to so many brokers at once could overload the machine.
func (c *rackedCluster) untilEach(what string, is func(*kmsg.MetadataResponse) bool) error {
	for _, broker := range c.brokers {
		if err := c.until(broker, 100*time.Millisecond, is); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
	return nil
}

// until waits until a broker's metadata meets a condition. The broker may refuse connections meanwhile.
func (c *rackedCluster) until(broker *harness.Broker, pause time.Duration, is func(*kmsg.MetadataResponse) bool) error {
	var err error
	reported := false
	poll.Within(timeout.Settle).Every(pause).Reaches(func() bool {
		var m *kmsg.MetadataResponse
		m, err = c.metadata(broker)
		reported = err == nil && is(m)
		return reported || broker.Ended()
	})
	switch {
	case reported:
		return nil
	case broker.Ended():
		return fmt.Errorf("the broker at %s has ended", broker.Addr)
	}
	return errors.Join(fmt.Errorf("the broker at %s does not report it within %v", broker.Addr, timeout.Settle), err)
}

func (c *rackedCluster) metadata(broker *harness.Broker) (*kmsg.MetadataResponse, error) {
	w, err := wire.Dial(broker.Addr)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	response, err := w.Ask(c.metadataRequest())
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.MetadataResponse), nil
}

func (c *rackedCluster) metadataRequest() *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	if c.topic != "" {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &c.topic})
	}
	return request
}
