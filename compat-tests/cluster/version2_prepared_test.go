package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestOlderCoordinatorOfVersion2Transactions moves the coordinator to Kafka 3.9.2, which lacks version 2, while a
// transaction is prepared and its partition is offline. That broker must complete it. Another version 2
// producer goes on with that coordinator, and its transactions must not mix, although they keep their epoch.
// It cannot add a partition that the older broker leads.
func TestOlderCoordinatorOfVersion2Transactions(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{Session: steadySession, Properties: []string{"auto.leader.rebalance.enable=false"}})
	coordinator, leader, older := c.Member(1), c.Member(2), c.Member(3)
	admin := client(t, c.Addrs(), forgetsBrokers)
	createOn(t, admin, transactionsTopic, 1, 1, 3)
	createOn(t, admin, "ours", faultPartitions, 2)
	createOn(t, admin, "older", 1, 3)
	prepared, living := newTransactor(t, c, "prepared"), newTransactor(t, c, "living")
	prepared.must(prepared.write("ours", "prepared"))
	living.must(living.write("ours", "before"), living.end(kgo.TryCommit))

	older.Terminate(time.Minute)
	older.Replace()
	older.Start()
	upTo(time.Minute).Until(t, "the older broker has the transaction log", func() bool {
		m := describe(t.Context(), admin, transactionsTopic)
		return m != nil && len(m.Topics[0].Partitions) == 1 && len(m.Topics[0].Partitions[0].ISR) == 2
	})
	leader.Terminate(time.Minute)
	ended := make(chan error, 1)
	go func() { ended <- prepared.end(kgo.TryCommit) }()
	awaitState(t, admin, "prepared", "PrepareCommit in epoch 1")
	coordinator.Terminate(time.Minute)
	if err := <-ended; !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the repeated EndTxn has the error %v, want ProducerFenced", err)
	}
	leader.Start()
	awaitState(t, admin, "prepared", "CompleteCommit in epoch 1")

	want := []string{"prepared", "before"}
	for i := range 60 {
		commit := i%2 == 1
		if living.must(living.write("ours", fmt.Sprint(i)), living.end(kgo.TransactionEndTry(commit))); commit {
			want = append(want, fmt.Sprint(i))
		}
	}
	awaitState(t, admin, "living", "CompleteCommit in epoch 1")
	var got []string
	for _, r := range readCommitted(t, []string{leader.Addr}, "ours") {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the committed records are %q, want %q", got, want)
	}
	if err := living.write("older", "refused"); !errors.Is(err, kerr.TransactionAbortable) {
		t.Errorf("a record for the older broker has the error %v, want TransactionAbortable", err)
	}
}

// forgetsBrokers makes a client leave a coordinator that has stopped. Its link still accepts connections.
var forgetsBrokers = kgo.MetadataMaxAge(time.Second)

// createOn creates a topic whose partitions all have the same replicas.
func createOn(t *testing.T, c *kgo.Client, name string, partitions int32, replicas ...int32) {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
	}
	resp, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}).RequestWith(within(t, time.Minute), c)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create %s: %+v, error %v", name, resp, err)
	}
}

func awaitState(t *testing.T, c *kgo.Client, id, want string) {
	t.Helper()
	upTo(time.Minute).Until(t, id+" is "+want, func() bool {
		described, err := kadm.NewClient(c).DescribeTransactions(within(t, 5*time.Second), id)
		return err == nil && fmt.Sprint(described[id].State, " in epoch ", described[id].ProducerEpoch) == want
	})
}

// transactor is a producer whose transactions have one record.
type transactor struct {
	t      *testing.T
	client *kgo.Client
}

func newTransactor(t *testing.T, c *harness.Cluster, id string, options ...kgo.Opt) *transactor {
	options = append(options, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.ProducerLinger(0),
		kgo.RequestRetries(10_000), kgo.RetryTimeout(2*time.Minute), forgetsBrokers)
	return &transactor{t, client(t, c.Addrs(), options...)}
}

func (p *transactor) write(topic, value string) error {
	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	return p.client.ProduceSync(within(p.t, 2*time.Minute), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
}

func (p *transactor) end(how kgo.TransactionEndTry) error {
	return p.client.EndTransaction(within(p.t, 2*time.Minute), how)
}

func (p *transactor) must(errs ...error) {
	p.t.Helper()
	if err := errors.Join(errs...); err != nil {
		p.t.Fatal(err)
	}
}
