package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The cluster has more partitions than the controller sends to Gracchus in one request.
const absentTopics, partitionsOfAbsent = 110, 100

// TestMixedLargeCluster lets Kafka 3.9.2 and Gracchus control a large cluster in turn. Under each of them a broker restarts.
// Then all brokers must tell the same about all partitions.
func TestMixedLargeCluster(t *testing.T) {
	const kafka, restarted = 2, 3
	c := harness.StartCluster(t, harness.ClusterOptions{First: []int{1}, Kafka: []int{kafka}, Session: steadySession})
	brokers := each(t, c)
	producer := client(t, c.Addrs())
	create(t, producer, "live", 4, 3, nil)
	conn, registration := dialRegistration(t, c.Member(1))
	defer conn.Close()
	root, _, _ := strings.Cut(registration, "/brokers/")
	writeAbsentTopics(t, conn, root)

	for _, turn := range []struct{ controller, restarts int }{{restarted, kafka}, {kafka, restarted}, {1, restarted}} {
		elect(t, c, conn, root, turn.controller)
		expectSameMetadata(t, brokers, turn.controller)
		c.Member(turn.restarts).Terminate(time.Minute)
		c.Member(turn.restarts).Start()
		expectSameMetadata(t, brokers, turn.controller)
		produce(t, producer, "live", 4, 1)
	}
}

// writeAbsentTopics writes topics whose only replica is on a broker that does not run. The next controller reads their states.
func writeAbsentTopics(t *testing.T, conn *zk.Conn, root string) {
	const state = `{"controller_epoch":1,"leader":-1,"version":1,"leader_epoch":1,"isr":[9]}`
	node := func(path, data string) any {
		return &zk.CreateRequest{Path: root + path, Data: []byte(data), Acl: zk.WorldACL(zk.PermAll)}
	}
	for i := range absentTopics {
		topic := fmt.Sprint("/brokers/topics/absent-", i)
		var replicas []string
		below := []any{node(topic+"/partitions", "")}
		for p := range partitionsOfAbsent {
			replicas = append(replicas, fmt.Sprintf(`"%d":[9]`, p))
			partition := fmt.Sprint(topic, "/partitions/", p)
			below = append(below, node(partition, ""), node(partition+"/state", state))
		}
		assignment := fmt.Sprintf(`{"version":3,"topic_id":"%021dA","partitions":{%s}}`, i, strings.Join(replicas, ","))
		config := node(fmt.Sprint("/config/topics/absent-", i), `{"version":1,"config":{}}`)
		_, err := conn.Multi(append([]any{config, node(topic, assignment)}, below...)...)
		require(t, topic, err)
	}
}

// elect repeats the controller election until a broker wins. The others reach ZooKeeper later.
func elect(t *testing.T, c *harness.Cluster, conn *zk.Conn, root string, id int) {
	for _, m := range c.Members {
		if m.ID != id {
			m.DelayZooKeeper(100 * time.Millisecond)
			defer m.DelayZooKeeper(0)
		}
	}
	require(t, "end the controller's term", conn.Delete(root+"/controller", -1))
	upTo(time.Minute).Until(t, fmt.Sprintf("broker %d wins the election", id), func() bool {
		data, stat, err := conn.Get(root + "/controller")
		if err != nil {
			return false
		}
		if strings.Contains(string(data), fmt.Sprintf(`"brokerid":%d`, id)) {
			return true
		}
		_ = conn.Delete(root+"/controller", stat.Version) // the next attempt shows the result
		return false
	})
}

// expectSameMetadata waits until all brokers name the controller and the same partitions, and all replicas of "live" are in sync.
func expectSameMetadata(t *testing.T, brokers []*kgo.Client, controller int) {
	t.Helper()
	upTo(time.Minute).Until(t, fmt.Sprintf("all brokers agree under controller %d", controller), func() bool {
		var first []string
		for _, broker := range brokers {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(within(t, 10*time.Second), broker.SeedBrokers()[0])
			if err != nil || int(m.ControllerID) != controller {
				return false
			}
			partitions, inSync := listPartitions(m)
			if first == nil {
				first = partitions
			}
			if !inSync || len(partitions) != absentTopics*partitionsOfAbsent+4 || !slices.Equal(partitions, first) {
				return false
			}
		}
		return true
	})
}

func listPartitions(m *kmsg.MetadataResponse) (partitions []string, inSync bool) {
	inSync = true
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			inSync = inSync && len(p.ISR) == len(p.Replicas)
			partitions = append(partitions, fmt.Sprint(*topic.Topic, kadm.TopicID(topic.TopicID), p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.OfflineReplicas))
		}
	}
	slices.Sort(partitions)
	return partitions, inSync
}
