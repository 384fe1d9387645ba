package compat

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// After an error, franz-go up to 1.22.2 goes to the leader that the response names. It must not name broker 0.
func TestWorkerGoesOnAfterLateAcknowledgement(t *testing.T) {
	t.Parallel()
	b := harness.StartGracchus(t, harness.Options{Properties: []string{
		"group.share.min.record.lock.duration.ms=1000", "group.share.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=1",
	}})
	createTopic(t, b, "jobs", 1, nil)
	ctx, producer := within(t, time.Minute), franz(t, b)
	startAtEarliest(ctx, t, producer, "workers")
	options := []kgo.Opt{kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100 * time.Millisecond)}
	receive := func(worker *kgo.Client, offset int64) *kgo.Record {
		t.Helper()
		for ctx.Err() == nil {
			for _, r := range worker.PollFetches(ctx).Records() {
				if r.Offset == offset {
					return r
				}
			}
		}
		t.Fatalf("the worker has not got offset %d", offset)
		return nil
	}

	results := make(chan error, 100)
	slow := franz(t, b, append(options, kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { results <- r.Error() }))...)
	produce(t, producer, "jobs", 1, 0, 1)
	late := receive(slow, 0)
	slow.PauseFetchTopics("jobs")
	other := franz(t, b, options...)
	receive(other, 0).Ack(kgo.AckRelease) // the lock of the slow worker has expired
	other.Close()
	late.Ack(kgo.AckAccept)
	if err := slow.FlushAcks(ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-results; !errors.Is(err, kerr.InvalidRecordState) {
		t.Fatalf("the late acknowledgement has the error %v, want INVALID_RECORD_STATE", err)
	}

	slow.ResumeFetchTopics("jobs")
	produce(t, producer, "jobs", 1, 1, 2)
	receive(slow, 1)
}
