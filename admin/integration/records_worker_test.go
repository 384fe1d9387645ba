package integration

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Only a heartbeat tells a worker of a new partition. So a record of that partition shows that the
// heartbeats have followed the coordinator.
func TestWorkerFollowsItsCoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := simulator.Start(t, simulator.Brokers(2), simulator.Topic("jobs", 1),
			simulator.Property("offsets.topic.num.partitions", "1"),
			simulator.Property("offsets.topic.replication.factor", "1"),
			simulator.Property("group.share.min.heartbeat.interval.ms", "100"),
			simulator.Property("group.share.heartbeat.interval.ms", "100"))
		connect := func() *kgo.Client {
			return cluster.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var handled [2]atomic.Bool // by partition
		worker := records.Worker{
			Reader: &records.Reader{Client: connect()}, Group: "workers", Topics: []string{"jobs"}, Timeout: 10 * time.Second,
			Handle: func(r *kgo.Record) error {
				handled[r.Partition].Store(true)
				return nil
			},
			Unacknowledged: func(int, error) {},
		}
		ended := make(chan error)
		go func() { ended <- worker.Run(ctx) }()
		defer func() {
			cancel()
			t.Log("the worker ended with", <-ended)
		}()
		awaitJob := func(partition int32) {
			t.Helper()
			producer := connect()
			poll.Until(t, "the worker got a record", func() bool {
				if producer.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Partition: partition}).FirstErr() != nil {
					producer.ForceMetadataRefresh()
				}
				return handled[partition].Load()
			})
		}
		awaitJob(0)

		admin := kadm.NewClient(connect())
		coordinator := func() int32 { return admin.FindGroupCoordinators(ctx, "workers")["workers"].NodeID }
		other := 3 - coordinator()
		if _, err := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"__consumer_offsets": {0: {other}}}); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the coordinator moved", func() bool { return coordinator() == other })
		if _, err := admin.CreatePartitions(ctx, 1, "jobs"); err != nil {
			t.Fatal(err)
		}
		awaitJob(1)
	})
}
