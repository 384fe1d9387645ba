package outages

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// The host of a broker has the broker's id as its number. These are the other hosts.
const zooKeeperHost, clientHost = 10, 20

// outageCluster has three brokers with default settings, each on its own host. Methods without an error fail the scenario.
type outageCluster struct {
	b               *runner.Bench
	subject, binary string
	dir             string
	hosts           map[int]*network.Host
	zookeeper       *harness.ZooKeeperServer // nil with KRaft
	brokers         runner.Cluster
}

func startOutageCluster(b *runner.Bench, subject, binary string) *outageCluster {
	c := &outageCluster{b: b, subject: subject, binary: binary, dir: b.TempDir(), brokers: make(runner.Cluster, runner.ClusterSize)}
	c.hosts = map[int]*network.Host{clientHost: network.BridgeHost(b, clientHost)}
	for _, number := range []int{1, 2, 3, zooKeeperHost} {
		c.hosts[number] = c.hosts[clientHost].Attach(number)
	}
	if subject != results.Kafka4 {
		c.hosts[zooKeeperHost].Inside(func() { c.zookeeper = harness.StartZooKeeper(b, "clientPortAddress=0.0.0.0", "tickTime=2000") })
	}
	c.start(1, 2, 3)
	b.Running[subject] = c.brokers
	c.settle()
	return c
}

func (c *outageCluster) addr(id int) string { return c.hosts[id].Addr() + ":9092" }
func (c *outageCluster) addrs() []string    { return []string{c.addr(1), c.addr(2), c.addr(3)} }

func (c *outageCluster) properties(id int) []string {
	all := []string{"log.dirs=" + filepath.Join(c.dir, fmt.Sprint(id)), "default.replication.factor=3", "min.insync.replicas=2"}
	listeners := "listeners=PLAINTEXT://" + c.addr(id)
	if c.zookeeper != nil {
		_, port, _ := strings.Cut(c.zookeeper.Addr(), ":")
		return append(all, listeners, fmt.Sprint("broker.id=", id), "zookeeper.connect="+c.hosts[zooKeeperHost].Addr()+":"+port)
	}
	voter := func(id int) string { return c.hosts[id].Addr() + ":9093" }
	return append(all, listeners+",CONTROLLER://"+voter(id), fmt.Sprint("node.id=", id), "process.roles=broker,controller",
		"controller.listener.names=CONTROLLER", fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", voter(1), voter(2), voter(3)))
}

// start starts brokers together, because a KRaft node is not ready without a quorum.
func (c *outageCluster) start(ids ...int) {
	for _, id := range ids {
		cmd := c.command(id)
		c.hosts[id].Inside(func() {
			c.brokers[id-1] = &harness.Broker{Process: harness.StartProcess(c.b, fmt.Sprint("broker ", id), cmd), Addr: c.addr(id)}
		})
	}
	for _, id := range ids {
		c.brokers[id-1].WaitFor(`msg=ready|\[KafkaServer id=\d+\] started|Kafka Server started`, timeout.Settle)
	}
}

func (c *outageCluster) command(id int) *exec.Cmd {
	file := filepath.Join(c.dir, fmt.Sprint(id, ".properties"))
	if err := os.WriteFile(file, []byte(strings.Join(c.properties(id), "\n")+"\n"), 0o600); err != nil {
		c.b.Fatal(err)
	}
	if !results.IsJVM(c.subject) {
		return exec.Command(c.binary, "start", file)
	}
	release := harness.Kafka
	if c.subject == results.Kafka4 {
		release = harness.Kafka4
	}
	cmd := release(c.b, "measured-broker", file)
	cmd.Env = append(cmd.Environ(), "KAFKA_OPTS="+runner.JavaOptions(c.b.HeapGiB))
	return cmd
}

func (c *outageCluster) stop(id int) { c.brokers[id-1].StopCleanly(c.b) }

func (c *outageCluster) restart(id int) {
	c.stop(id)
	c.start(id)
}

func (c *outageCluster) ask(id int, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	r := redialer{addr: c.addr(id)}
	defer r.close()
	return r.ask(ctx, request)
}

func (c *outageCluster) metadata(id int, topics ...string) (*kmsg.MetadataResponse, error) {
	response, err := c.ask(id, wire.MetadataRequest(topics...))
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.MetadataResponse), nil
}

// controller returns the id of the active controller.
func (c *outageCluster) controller() (int, error) {
	if c.zookeeper != nil {
		m, err := c.metadata(1)
		if err != nil {
			return 0, err
		}
		return int(m.ControllerID), nil
	}
	response, err := c.ask(1, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}})
	if err != nil {
		return 0, err
	}
	quorum := response.(*kmsg.DescribeQuorumResponse)
	if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
		return 0, err
	}
	log := quorum.Topics[0].Partitions[0]
	return int(log.LeaderID), kerr.ErrorForCode(log.ErrorCode)
}

// replaced returns the broker that has lost its partition of a topic, as another broker sees it.
func (c *outageCluster) replaced(asked int, topic string) (int, error) {
	m, err := c.metadata(asked, topic)
	if err != nil {
		return 0, err
	}
	for _, p := range m.Topics[0].Partitions {
		if p.Leader > 0 && p.Leader != p.Replicas[0] {
			return int(p.Replicas[0]), nil
		}
	}
	return 0, errors.New("no leader has moved")
}

var errNotPreferred = errors.New("a preferred replica does not lead")

// settle waits until all replicas are in sync, and lets the preferred ones lead. Brokers may refuse connections meanwhile.
func (c *outageCluster) settle() {
	for id := 1; id <= runner.ClusterSize; id++ {
		c.insist("the cluster is not healthy", func() error {
			err := c.health(id)
			if errors.Is(err, errNotPreferred) {
				return errors.Join(err, setup.WithAdmin(c.addr(id), setup.ElectPreferred))
			}
			return err
		})
	}
}

// health returns what is wrong with the cluster, as one broker sees it.
func (c *outageCluster) health(id int) error {
	m, err := c.metadata(id)
	if err != nil {
		return err
	}
	if len(m.Brokers) < runner.ClusterSize || m.ControllerID < 1 {
		return fmt.Errorf("broker %d knows %d brokers, and the controller %d", id, len(m.Brokers), m.ControllerID)
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if len(p.ISR) < runner.ClusterSize {
				return fmt.Errorf("%s-%d has the ISR %v at broker %d", *t.Topic, p.Partition, p.ISR, id)
			}
			if p.Leader != p.Replicas[0] {
				err = errNotPreferred
			}
		}
	}
	return err
}

// insist repeats a check until it succeeds.
func (c *outageCluster) insist(complaint string, check func() error) {
	const patience = 30 * time.Second
	for waited := patience; ; waited += patience {
		err := poll.Within(patience).Every(checkPause).Try(check)
		if err == nil {
			return
		}
		if waited >= timeout.Settle {
			c.b.Fatalf("%s after %v: %v", complaint, waited, err)
		}
		c.b.Logf("  %s after %v: %v", complaint, waited, err)
	}
}

// The kinds of coordinators in FindCoordinator.
const groupCoordinator, transactionCoordinator = 0, 1

// keyOnEach returns a group or transactional id for each broker, which that broker coordinates.
func (c *outageCluster) keyOnEach(kind int8, prefix string) []string {
	var keys []string
	for _, all := range c.byCoordinator(kind, setup.Numbered(prefix, setup.OffsetsPartitions)) {
		keys = append(keys, all[0])
	}
	return keys
}

// transactionalIDs returns an id for each partition of a topic. Its coordinator is the broker after the partition's leader.
// With both on one broker, librdkafka waits for two time-outs, so chance must not decide that.
func (c *outageCluster) transactionalIDs(topic, prefix string) []string {
	byBroker := c.keyOnEach(transactionCoordinator, prefix)
	response, err := c.ask(1, wire.MetadataRequest(topic))
	if err != nil {
		c.b.Fatal(err)
	}
	ids := make([]string, runner.ClusterSize)
	for _, p := range response.(*kmsg.MetadataResponse).Topics[0].Partitions {
		ids[p.Partition] = byBroker[p.Replicas[0]%runner.ClusterSize]
	}
	return ids
}

// byCoordinator returns the groups or transactional ids that each broker coordinates. Each must have some.
func (c *outageCluster) byCoordinator(kind int8, all []string) (keys [][]string) {
	c.insist("coordinators are missing", func() error {
		response, err := c.ask(1, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: all})
		if err != nil {
			return err
		}
		keys = make([][]string, runner.ClusterSize)
		for _, found := range response.(*kmsg.FindCoordinatorResponse).Coordinators {
			if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
				return err
			}
			keys[found.NodeID-1] = append(keys[found.NodeID-1], found.Key)
		}
		if i := slices.IndexFunc(keys, func(own []string) bool { return len(own) == 0 }); i >= 0 {
			return fmt.Errorf("broker %d coordinates nothing", i+1)
		}
		return nil
	})
	return keys
}

func (c *outageCluster) create(partitions int, topics ...string) {
	if err := setup.CreateTopics(c.addr(1), partitions, topics...); err != nil {
		c.b.Fatal(err)
	}
	if err := c.brokers.UntilLed(topics...); err != nil {
		c.b.Fatal(err)
	}
}

// addPartitions gives each new partition a record, because a broker may do less for an empty log.
func (c *outageCluster) addPartitions() error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(timeout.Settle), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer producer.Close()
	for range setup.ManyTopics {
		topic, records := c.b.Topic(), make([]*kgo.Record, c.b.Scale.Partitions/setup.ManyTopics)
		c.create(len(records), topic)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Partition: int32(i)}
		}
		if err := producer.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (c *outageCluster) addOffsets() error {
	topic := c.b.Topic()
	c.create(classic.LoadPartitions, topic)
	groups := c.byCoordinator(groupCoordinator, setup.Numbered("load", c.b.Scale.Offsets/classic.LoadPartitions))
	return parallel.Run(runner.ClusterSize, func(i int) error {
		if err := setup.UntilCoordinated(c.addr(i+1), groups[i], 0); err != nil {
			return err
		}
		return classic.CommitAll(c.addr(i+1), topic, groups[i])
	})
}

// idleCPU measures the broker that takes the most processor time.
func (c *outageCluster) idleCPU() (results.Values, error) {
	shares := make([]float64, runner.ClusterSize)
	err := parallel.Run(runner.ClusterSize, func(i int) error {
		values, err := process.IdleFor(c.b.Scale.Idle, c.brokers[i].Pid())
		shares[i] = 100 * values[results.CPUPerMinute] / 60e3
		return err
	})
	return results.Values{results.CoreShare: slices.Max(shares)}, err
}
