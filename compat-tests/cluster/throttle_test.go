package cluster

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestThrottledMove replicates partitions to a new replica while the leader's or the follower's throttle limits
// the rate. The rate must hold, replicas in sync must not wait, and without the throttle the rest must
// arrive at once.
func TestThrottledMove(t *testing.T) {
	const (
		rate    = 1 << 20
		records = 10 // of 1 MiB
	)
	c := harness.StartCluster(t, harness.ClusterOptions{
		Brokers: 2, Session: steadySession, Properties: []string{"message.max.bytes=2000000", "replication.quota.window.num=4"},
	})
	cl := client(t, c.Addrs(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(1_500_000))
	admin := kadm.NewClient(cl)
	everything := text("*")
	createOn := func(topic string, replicas []int32, throttles ...string) {
		t.Helper()
		req := kmsg.NewPtrCreateTopicsRequest()
		r := kmsg.NewCreateTopicsRequestTopic()
		r.Topic, r.NumPartitions, r.ReplicationFactor = topic, -1, -1
		r.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
		for _, throttle := range throttles {
			r.Configs = append(r.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: throttle + ".replication.throttled.replicas", Value: everything})
		}
		req.Topics = append(req.Topics, r)
		if resp, err := req.RequestWith(within(t, 30*time.Second), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("answer %+v, error %v", resp, err)
		}
	}
	createOn("in-sync", []int32{1, 2}, "leader", "follower")
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			throttle := side + ".replication.throttled.rate"
			inSync := func() bool {
				m := describe(t.Context(), cl, side)
				return m != nil && slices.Contains(m.Topics[0].Partitions[0].ISR, 2)
			}
			createOn(side, []int32{1}, side)
			for range records {
				if err := cl.ProduceSync(within(t, 30*time.Second), &kgo.Record{Topic: side, Value: make([]byte, 1<<20)}).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			alterBrokers(t, cl, 2, throttle, text(strconv.Itoa(rate)))
			var move kadm.AlterPartitionAssignmentsReq
			move.Assign(side, 0, []int32{1, 2})
			if moved, err := admin.AlterPartitionAssignments(within(t, 30*time.Second), move); err != nil || moved.Error() != nil {
				t.Fatalf("%v, %v", err, moved.Error())
			}
			began := time.Now()

			// Records for replicas in sync do not wait for the throttle.
			const enough = 100
			small := 0
			for ; time.Since(began) < 3*time.Second; small++ {
				if small >= enough {
					time.Sleep(20 * time.Millisecond)
				}
				if err := cl.ProduceSync(within(t, 30*time.Second), &kgo.Record{Topic: "in-sync", Value: []byte("x")}).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			replicated := sizeOn(t, admin, 2, side)
			took := time.Since(began)
			t.Logf("%d bytes after %v, and %d records to replicas in sync meanwhile", replicated, took, small)
			// A fetch may exceed the limit once, by its size.
			if most := int64(took.Seconds()*rate) + 2<<20; replicated == 0 || replicated > most {
				t.Errorf("the new replica has %d bytes after %v, want some, and at most %d", replicated, took, most)
			}
			if small < enough {
				t.Errorf("only %d records in %v were acknowledged by replicas in sync", small, took)
			}

			alterBrokers(t, cl, 2, throttle, nil)
			rest := timeUntil(t, 30*time.Second, "the new replica is in sync", inSync)
			t.Logf("the rest arrived %v after the end of the throttle", rest)
			if throttled := time.Duration(records-replicated>>20) * time.Second; rest > throttled/2 {
				t.Errorf("the rest arrived after %v; with the throttle it would take %v", rest, throttled)
			}
		})
	}
}

// alterBrokers changes a setting of each of the brokers, or deletes it.
func alterBrokers(t *testing.T, c *kgo.Client, brokers int, name string, value *string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for i := range brokers {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(i+1)
		op := kmsg.IncrementalAlterConfigOpSet
		if value == nil {
			op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: value})
		req.Resources = append(req.Resources, r)
	}
	resp, err := req.RequestWith(within(t, 30*time.Second), c)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			t.Fatalf("%s of broker %s: %v", name, r.ResourceName, err)
		}
	}
}

// sizeOn returns how many bytes of a topic a broker has.
func sizeOn(t *testing.T, admin *kadm.Client, broker int32, topic string) (size int64) {
	t.Helper()
	all, err := admin.DescribeBrokerLogDirs(within(t, 30*time.Second), broker, kadm.TopicsSet{topic: {0: {}}})
	if err != nil {
		t.Fatal(err)
	}
	all.Each(func(d kadm.DescribedLogDir) { d.Topics.Each(func(p kadm.DescribedLogDirPartition) { size += p.Size }) })
	return size
}
