package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestPowerLossUnderKafka checks elections after all replicas have lost committed records. The
// controller is Kafka 3.9.2, which gets nothing but error codes from the brokers. So our brokers find
// out which replica has the most records. If it is one of theirs, it leads. If it is Kafka's, they leave
// the leadership to Kafka. The test simulates the power loss: it kills the brokers and truncates their
// files.
func TestPowerLossUnderKafka(t *testing.T) {
	const topic, records = "t", 20
	partitions := []struct {
		replicas []int32
		left     []int // the number of records that each replica still has
		leader   int32
	}{
		{[]int32{2, 3, 4}, []int{4, 12, 8}, 3},
		{[]int32{2, 3, 4}, []int{4, 8, 12}, 4},
		{[]int32{2, 3, 4}, []int{9, 9, 9}, 2},
		{[]int32{2, 1, 3}, []int{5, 10, 3}, 1},
		{[]int32{2, 1, 3}, []int{10, 5, 3}, 2},
	}
	zooKeeper := harness.StartZooKeeper(t)
	c := harness.StartCluster(t, harness.ClusterOptions{Brokers: 4, Kafka: []int{1}, First: []int{1}, Own: harness.Ensemble{zooKeeper}, Session: mixedSession, Properties: []string{
		"auto.leader.rebalance.enable=false", "replica.high.watermark.checkpoint.interval.ms=200",
		"gracchus.durable=false", // the journal would bring the records back
	}})
	admin := client(t, c.Addrs())
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 60_000
	asked := kmsg.NewCreateTopicsRequestTopic()
	asked.Topic, asked.NumPartitions, asked.ReplicationFactor = topic, -1, -1
	for i, p := range partitions {
		asked.ReplicaAssignment = append(asked.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: p.replicas})
	}
	req.Topics = append(req.Topics, asked)
	if resp, err := req.RequestWith(within(t, 2*time.Minute), admin); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("creation of the topic: error %v, response %+v", err, resp)
	}
	for range records { // one batch for each record
		produce(t, admin, topic, int32(len(partitions)), 1)
	}
	for i, p := range partitions {
		for _, id := range p.replicas {
			upTo(time.Minute).Until(t, fmt.Sprintf("broker %d has stored the high watermark of partition %d", id, i), func() bool {
				stored, _ := harness.ReadCheckpoint(filepath.Join(c.Member(int(id)).Options.Dirs[0], "replication-offset-checkpoint"))
				return strings.Contains(string(stored), fmt.Sprintf("\n%s %d %d\n", topic, i, records))
			})
		}
	}

	for _, m := range c.Members {
		m.Kill()
	}
	for i, p := range partitions {
		for n, id := range p.replicas {
			truncateLog(t, replicaDir(c.Member(int(id)), topic, i), p.left[n], records)
		}
	}
	restartUnderKafka(t, c, zooKeeper)

	leaders := map[int32]int32{}
	upTo(time.Minute).Until(t, "every partition has the expected leader", func() bool {
		told := describe(t.Context(), admin, topic)
		if told == nil || len(told.Topics) == 0 || len(told.Topics[0].Partitions) != len(partitions) {
			return false
		}
		right := true
		for _, p := range told.Topics[0].Partitions {
			if leaders[p.Partition] != p.Leader {
				t.Logf("partition %d has leader %d and ISR %v", p.Partition, p.Leader, p.ISR)
			}
			leaders[p.Partition] = p.Leader
			right = right && p.Leader == partitions[p.Partition].leader && len(p.ISR) == len(p.Replicas)
		}
		return right
	})
	fresh := client(t, c.Addrs(), kgo.DisableIdempotentWrite())
	produce(t, fresh, topic, int32(len(partitions)), 1)
	for p, end := range ends(t, fresh, topic) {
		if ledByKafka := partitions[p].leader == 1; !ledByKafka && end <= records {
			t.Errorf("partition %d ends at %d, so the new record has the offset of a lost one", p, end)
		}
	}
	counts := map[int32]int{}
	for _, r := range readTopic(t, c, topic, kgo.ReadUncommitted()) {
		counts[r.Partition]++
	}
	for i, p := range partitions {
		if got, want := counts[int32(i)], slices.Max(p.left)+1; got != want {
			t.Errorf("partition %d has %d records, want %d", i, got, want)
		}
	}
	for _, id := range []int{2, 3, 4} {
		if !strings.Contains(c.Member(id).Output(), "committed records are gone") {
			t.Errorf("broker %d did not log that committed records are gone", id)
		}
	}
	for _, m := range c.Members {
		m.Terminate(60 * time.Second)
	}
}

// truncateLog leaves only the first records of a log. All records have the same size.
func truncateLog(t *testing.T, dir string, left, of int) {
	t.Helper()
	file := filepath.Join(dir, "00000000000000000000.log")
	info, err := os.Stat(file)
	if err == nil {
		err = os.Truncate(file, info.Size()*int64(left)/int64(of))
	}
	if err != nil {
		t.Fatal(err)
	}
}

type quietZooKeeper struct{}

func (quietZooKeeper) Printf(string, ...any) {}

// restartUnderKafka starts all brokers, and makes broker 1 the controller when all have registered.
// With an earlier controller Kafka would remove the brokers that have not registered yet from the ISR.
func restartUnderKafka(t *testing.T, c *harness.Cluster, zooKeeper *harness.ZooKeeperServer) {
	t.Helper()
	conn, _, err := zk.Connect([]string{zooKeeper.Addr()}, 10*time.Second, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const controller = "/controller"
	upTo(30*time.Second).Until(t, "no broker is the controller", func() bool {
		_, err := conn.Create(controller, []byte(`{"version":2,"brokerid":99,"timestamp":"0","kraftControllerEpoch":-1}`), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
		return err == nil
	})
	for _, m := range c.Members {
		m.Launch()
	}
	upTo(90*time.Second).Until(t, "all brokers are registered", func() bool {
		ids, _, err := conn.Children("/brokers/ids")
		return err == nil && len(ids) == len(c.Members)
	})
	c.Member(1).Await()
	time.Sleep(time.Second) // so that Kafka reads /controller
	for _, m := range c.Members[1:] {
		m.CutFromZooKeeper()
	}
	if err := conn.Delete(controller, -1); err != nil {
		t.Fatal(err)
	}
	upTo(30*time.Second).Until(t, "broker 1 is the controller", func() bool {
		data, _, err := conn.Get(controller)
		return err == nil && strings.Contains(string(data), fmt.Sprintf(`"brokerid":%d`, 1))
	})
	for _, m := range c.Members[1:] {
		m.Heal()
	}
	for _, m := range c.Members {
		m.Await()
	}
}
