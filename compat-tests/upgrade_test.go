package compat

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestUpgradeOfOneBroker replaces the previous release by the present one, and then goes back. The broker has the embedded
// ZooKeeper. After each step all records, offsets and transactions are there, and clients can go on. So an upgrade needs no
// confirmation: the previous release opens whatever the present one writes. TestUpgrade in ./cluster has three brokers.
func TestUpgradeOfOneBroker(t *testing.T) {
	t.Parallel()
	previous := harness.Previous(t)
	c := &smallCluster{t: t, dir: t.TempDir(), brokers: make([]*harness.Broker, 1), binary: previous}
	written := 0
	use := func() {
		t.Helper()
		c.produce("orders", written, written+smallPartitions*10)
		written += smallPartitions * 10
		checkTopic(t, c.brokers[0], "orders", smallPartitions, written)
		c.transact()
	}
	restartWith := func(binary string) {
		t.Helper()
		c.stop(1)
		c.binary = binary
		c.start(1)
	}
	c.start(1)
	c.create("orders")
	c.create("transactions")
	use()

	restartWith(harness.Binary(t))
	use()
	c.addUserWithQuota()

	restartWith(previous)
	use()
}

// transact commits a transaction and aborts one, as the same transactional id each time, and commits an offset.
func (c *smallCluster) transact() {
	c.t.Helper()
	client := franz(c.t, c.brokers[0], kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer client.Close()
	ctx := within(c.t, time.Minute)
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if err := client.BeginTransaction(); err != nil {
			c.t.Fatal(err)
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "transactions", Value: []byte(fmt.Sprint(bool(end)))}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
		if err := client.EndTransaction(ctx, end); err != nil {
			c.t.Fatal(err)
		}
	}
	admin := kadm.NewClient(client)
	var committed kadm.OffsetResponses
	poller.Until(c.t, "the group has a coordinator", func() (is bool) {
		var err error
		committed, err = admin.FetchOffsets(ctx, "readers")
		return err == nil
	})
	c.commits++
	if o, known := committed.Lookup("orders", 0); known != (c.commits > 1) || known && o.At != c.commits-1 {
		c.t.Errorf("the committed offset is %d, not %d", o.At, c.commits-1)
	}
	var next kadm.Offsets
	next.AddOffset("orders", 0, c.commits, -1)
	if err := admin.CommitAllOffsets(ctx, "readers", next); err != nil {
		c.t.Fatal(err)
	}
	reader := franz(c.t, c.brokers[0], kgo.ConsumeTopics("transactions"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer reader.Close()
	for n := int64(0); n < c.commits; {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			c.t.Fatalf("after %d of %d committed records: %v", n, c.commits, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			n++
			if string(r.Value) != fmt.Sprint(bool(kgo.TryCommit)) {
				c.t.Errorf("an aborted record at %s-%d offset %d", r.Topic, r.Partition, r.Offset)
			}
		})
	}
}

func (c *smallCluster) addUserWithQuota() {
	c.t.Helper()
	admin := kadm.NewClient(franz(c.t, c.brokers[0]))
	ctx := within(c.t, time.Minute)
	if _, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}}); err != nil {
		c.t.Fatal(err)
	}
	user := "alice"
	if _, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9}},
	}}); err != nil {
		c.t.Fatal(err)
	}
}
