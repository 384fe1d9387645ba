package integration

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestQueuePages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startCluster(t, "share.coordinator.state.topic.num.partitions=1"), t.Context()
		c.wants("/queues", "There are no queues")
		c.must(c.admin.CreateTopic(ctx, 1, 1, nil, "jobs"))
		c.must(c.admin.CreateTopic(ctx, 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq.jobs"))
		settings := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "<b>"}
		for name, value := range map[string]string{
			"share.auto.offset.reset": "earliest", "gracchus.retry.backoff.ms": "3600000",
			"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true",
		} {
			settings.Configs = append(settings.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		c.must((&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{settings}}).RequestWith(ctx, c.client))
		produce := func(n int) {
			for range n {
				c.must(nil, c.client.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: []byte("<job>")}).FirstErr())
			}
		}
		produce(7)

		worker, err := c.connect(ctx, "", "", kgo.ShareGroup("<b>"), kgo.ConsumeTopics("jobs"), kgo.ClientID("<i>"))
		c.must(worker, err)
		defer worker.Close()
		jobs := worker.PollFetches(ctx).Records()
		if len(jobs) != 7 {
			t.Fatalf("the worker has got %d jobs", len(jobs))
		}
		worker.MarkAcks(kgo.AckAccept, jobs[0])
		worker.MarkAcks(kgo.AckReject, jobs[1])
		worker.MarkAcks(kgo.AckRelease, jobs[2:4]...)
		c.must(nil, worker.FlushAcks(ctx))
		time.Sleep(3 * time.Second) // the clock of the test
		const page = "/queue?id=%3Cb%3E"
		c.wants("/queues", "1 queue", "&lt;b&gt; Running 1 0 3 2 1")
		c.wants(page, "Ready 0 Unacknowledged 3 Waiting 2 Dead 1 Workers 1", "Retries After 1 h", "Dead letter topic dlq.jobs", "jobs:0:1 1", "&lt;job&gt;", "jobs 0 2 7 5 0 3 2", "&lt;i&gt;")
		c.wants("/groups", "0 groups")
		c.get("/group?id=%3Cb%3E", http.StatusSeeOther)
		c.get("/queue?id=other", http.StatusNotFound)

		// The dead letter of a dead letter, whose record has three headers of its own.
		letter := &kgo.Record{Topic: "dlq.jobs", Headers: []kgo.RecordHeader{{Key: "a"}, {Key: "b"}, {Key: "c"}}}
		for _, h := range strings.Fields("topic=dlq.first partition=0 offset=99 group=<b> delivery.count=1 message=m hops=1 path=dlq.first") {
			name, value, _ := strings.Cut(h, "=")
			letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: []byte(value)})
		}
		c.produce(nil, letter)
		c.wants(page, "dlq.first:0:99")

		worker.Close() // it gives back what it holds, without a wait
		produce(1)
		c.must(c.admin.DeleteTopic(ctx, "dlq.jobs"))
		time.Sleep(3 * time.Second)
		c.wants(page, "Ready 4 Unacknowledged 0 Waiting 2 Dead – Workers 0", "dlq.jobs Missing")
		c.wants("/problems", "1 queue has no workers, and 6 records wait", "The dead letter topic dlq.jobs of queue &lt;b&gt; does not exist")
	})
}

func TestGroupWithConsumerProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := startCluster(t), t.Context()
		c.must(c.admin.CreateTopic(ctx, 2, 1, nil, "orders"))
		c.must(nil, c.client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
		c.must(nil, c.admin.CommitAllOffsets(ctx, "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}, 1: {Topic: "orders", Partition: 1}}}))
		member, err := c.connect(ctx, "", "", kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer(), kgo.ClientID("app"), kgo.DisableAutoCommit())
		c.must(member, err)
		defer member.Close()
		c.must(nil, member.PollFetches(ctx).Err())
		c.wants("/groups", "billing Stable consumer consumer 1 1")
		c.wants("/group?id=billing", "Lag 1", "Assignor uniform Protocol consumer Group epoch", "Partitions Target Epoch", "0 app")
	})
}
