package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// smallCluster is a cluster of one broker or of three, whose brokers keep their directories.
type smallCluster struct {
	t         *testing.T
	dir       string
	zookeeper string            // connect string; "" means embedded
	brokers   []*harness.Broker // nil while stopped
	binary    string            // of the brokers that start next; "" means the present build
	more      []string          // further properties
	javaOpts  string            // see harness.Options
	commits   int64             // of offsets in transact
}

// The topics of a smallCluster.
const smallPartitions, smallRecords = 6, 600

func (c *smallCluster) logs(id int) string { return filepath.Join(c.dir, fmt.Sprint(id)) }

func (c *smallCluster) options(id int) harness.Options {
	replicas := fmt.Sprint(len(c.brokers))
	return harness.Options{Binary: c.binary, JavaOpts: c.javaOpts, ZooKeeper: c.zookeeper, Dirs: []string{c.logs(id)}, Properties: append([]string{
		"broker.id=" + fmt.Sprint(id), "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=" + replicas,
		"zookeeper.session.timeout.ms=6000", "zookeeper.connection.timeout.ms=60000", "controlled.shutdown.retry.backoff.ms=100", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=100",
		"gracchus.shutdown.linger.ms=0", "gracchus.failover.timeout.ms=6000",
	}, c.more...)}
}

// start starts the brokers with these ids that the cluster has, and waits until all partitions have leaders.
func (c *smallCluster) start(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		if id <= len(c.brokers) {
			c.brokers[id-1] = harness.StartGracchus(c.t, c.options(id))
		}
	}
	admin := kadm.NewClient(franz(c.t, c.brokers[0], kgo.MetadataMinAge(50*time.Millisecond)))
	poller.Until(c.t, "all partitions have a leader and all replicas", func() bool {
		topics, err := admin.ListTopicsWithInternal(within(c.t, time.Minute))
		if err != nil {
			return false
		}
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if p.Err != nil || p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
					return false
				}
			}
		}
		return true
	})
}

func (c *smallCluster) stop(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		if id <= len(c.brokers) && c.brokers[id-1] != nil {
			c.brokers[id-1].StopCleanly(c.t)
			c.brokers[id-1] = nil
		}
	}
}

func (c *smallCluster) create(topic string) {
	c.t.Helper()
	never := "-1" // the records are old
	if _, err := kadm.NewClient(franz(c.t, c.brokers[0])).CreateTopic(within(c.t, time.Minute), smallPartitions, int16(min(len(c.brokers), 2)), map[string]*string{"retention.ms": &never}, topic); err != nil {
		c.t.Fatal(err)
	}
}

func (c *smallCluster) produce(topic string, from, to int) {
	c.t.Helper()
	client := franz(c.t, c.brokers[0], kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	produce(c.t, client, topic, smallPartitions, from, to)
}

func (c *smallCluster) checkOffset() {
	c.t.Helper()
	committed, err := kadm.NewClient(franz(c.t, c.brokers[0])).FetchOffsets(within(c.t, time.Minute), "readers")
	if o, _ := committed.Lookup("orders", 3); err != nil || o.At != 17 {
		c.t.Errorf("the committed offset is %d, error %v", o.At, err)
	}
}

// run runs a command with the settings of a broker.
func (c *smallCluster) run(id int, args ...string) string {
	c.t.Helper()
	o := c.options(id)
	connect := c.zookeeper
	if connect == "" {
		connect = "embedded"
	}
	for _, p := range append(o.Properties, "zookeeper.connect="+connect, "log.dirs="+c.logs(id)) {
		args = append(args, "--override", p)
	}
	cmd := exec.Command(harness.Binary(c.t), args...)
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+c.javaOpts)
	return harness.Run(c.t, time.Minute, cmd)
}
