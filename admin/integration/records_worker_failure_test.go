package integration

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// A record that could not be written has failed. One that the reader did not want has not.
func TestWorkerReleasesOnlyWhatHasFailed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := simulator.Start(t, simulator.Topic("jobs", 1), simulator.Property("offsets.topic.num.partitions", "1"),
			simulator.Property("share.coordinator.state.topic.num.partitions", "1"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		client := cluster.Client(kgo.DefaultProduceTopic("jobs"), kgo.MetadataMinAge(10*time.Millisecond))
		alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
		alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "gracchus.retry.backoff.ms", Value: new("3600000")},
			},
		}}
		if resp, err := alter.RequestWith(ctx, client); err != nil || resp.Resources[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		if err := client.ProduceSync(ctx, kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			want    string
			failure error
		}{{"a", syscall.EPIPE}, {"a", syscall.ENOSPC}, {"b", syscall.EPIPE}} {
			var got string
			worker := records.Worker{
				Reader: &records.Reader{Client: client}, Group: "workers", Topics: []string{"jobs"}, Timeout: time.Minute,
				Handle:         func(r *kgo.Record) error { got = string(r.Value); return step.failure },
				Unacknowledged: func(int, error) {},
			}
			if err := worker.Run(ctx); !errors.Is(err, step.failure) || got != step.want {
				t.Fatalf("the worker has got %q and ended with %v, want %+v", got, err, step)
			}
		}
	})
}
