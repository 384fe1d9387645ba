package integration

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// On a full disk, a new worker drains a queue, and a group commits. The topics of their coordinators do not exist before.
func TestGroupsWorkOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{"log.dirs": "/a"})
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.RecordRetries(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		admin := kadm.NewClient(c)
		simulator.CreateTopic(t, c, "jobs", 1, nil)
		simulator.Produce(t, c, "jobs", 1, "a", "b", "c")
		h.Disk.SetCapacity(h.Disk.Used())
		refused := func() {
			t.Helper()
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: []byte(strings.Repeat("v", 10_000))}).FirstErr(); !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("produce to a full disk: %v", err)
			}
		}
		refused()

		var start kadm.Offsets
		start.AddOffset("jobs", 0, 0, -1)
		poll.Every(time.Second).UntilNil(t, "the queue is created", func() error {
			_, err := admin.AlterShareGroupOffsets(ctx, "workers", start)
			return err
		})
		worker := h.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		defer worker.Close()
		var got string
		for len(got) < 3 && ctx.Err() == nil {
			for r := range worker.PollFetches(ctx).RecordsAll() {
				got += string(r.Value)
				r.Ack(kgo.AckAccept)
			}
		}
		if err := worker.FlushAcks(ctx); err != nil || got != "abc" {
			t.Fatalf("the worker has got %q, error %v", got, err)
		}
		described, err := admin.DescribeShareGroupOffsets(ctx, "workers")
		if err != nil || described["workers"].Offsets["jobs"][0].StartOffset != 3 {
			t.Errorf("the queue has the offsets %+v, error %v", described, err)
		}
		if err := admin.CommitAllOffsets(ctx, "billing", start); err != nil {
			t.Errorf("commit: %v", err)
		}
		refused()
	})
}
