package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// A fetch below the high watermark can be empty for two reasons. Compaction may have removed the rest of the log, or the broker
// may still be downloading the records of a tiered topic from the remote store. This file tells the two cases apart by the
// leader's local log start offset: the records below it are only in the remote store.

// RemoteError means that a leader does not deliver records from its remote store. A later attempt may succeed.
type RemoteError struct {
	Span
	Leader int32
}

func (e *RemoteError) Error() string {
	return fmt.Sprintf("broker %d does not get offset %d of partition %d of topic %s from the remote store; "+
		"run gracchus doctor for the cause", e.Leader, e.Next, e.Partition, e.Topic)
}

const (
	// slowDownload is the time after which a Reader reports a RemoteError, if the remote store has delivered nothing.
	slowDownload = 5 * time.Second
	// downloadPatience is how long [Topic.Fetch] waits for a download. The console's pages of messages time out a little later.
	downloadPatience = 20 * time.Second
	// warnEvery is the least time between two calls of Reader.Warn.
	warnEvery = time.Minute
)

// askWhichAreRemote returns the spans whose next offset is only in the remote store. All spans must have the same leader.
func askWhichAreRemote(ctx context.Context, leader kmsg.Requestor, spans ...*Span) ([]*Span, error) {
	if len(spans) == 0 {
		return nil, nil
	}
	partitions := map[string][]int32{}
	for _, s := range spans {
		partitions[s.Topic] = append(partitions[s.Topic], s.Partition)
	}
	starts, err := admin.ListOffsets(ctx, leader, partitions, admin.EarliestLocal, admin.ReadUncommitted)
	if errors.Is(err, kerr.UnsupportedVersion) { // the broker is older than tiered storage
		return nil, nil
	}
	// After an error, starts may lack some partitions. Their start reads as 0, so their spans count as local.
	isLocal := func(s *Span) bool { return s.Next >= starts[s.Topic][s.Partition] }
	return slices.DeleteFunc(slices.Clone(spans), isLocal), err
}

// mayBeRemoteError reports whether a remote store can be the cause of a partition's error.
func mayBeRemoteError(err error) bool {
	return errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, kerr.ReplicaNotAvailable) || errors.Is(err, kerr.UnknownServerError)
}

// blameStore returns a *RemoteError if the remote store explains the error of a fetch, and otherwise that error.
func blameStore(ctx context.Context, client *kgo.Client, leader int32, s *Span, err error) error {
	if !mayBeRemoteError(err) {
		return err
	}
	if remote, _ := askWhichAreRemote(ctx, client.Broker(int(leader)), s); len(remote) > 0 {
		return &RemoteError{*s, leader}
	}
	return err
}

// readableEnd returns the offset up to which a broker has records for a fetch. committed means read_committed.
func readableEnd(p *kmsg.FetchResponseTopicPartition, committed bool) int64 {
	if committed && p.LastStableOffset >= 0 {
		return p.LastStableOffset
	}
	return p.HighWatermark
}

// warnOfStorageError passes the error of a fetch to r.Warn, if it comes from a broker's disk or remote store.
func (r *Reader) warnOfStorageError(err error) {
	isOfDiskOrRemote := errors.As(err, new(*RemoteError)) || errors.Is(err, kerr.KafkaStorageError)
	if isOfDiskOrRemote && r.Warn != nil && time.Since(r.warnedAt) > warnEvery {
		r.warnedAt = time.Now()
		r.Warn(err)
	}
}

// Prefetch makes the leaders start downloading at the given offset of each partition, if that offset is remote. A caller that then
// fetches one partition at a time waits for the store only once. Prefetch ignores errors, because those fetches report them.
func (t *Topic) Prefetch(ctx context.Context, offsets map[int32]int64) {
	led := map[int32][]*Span{}
	for partition, offset := range offsets {
		if leader := t.leader(partition); leader >= 0 {
			led[leader] = append(led[leader], &Span{Topic: t.Name, Partition: partition, Next: offset})
		}
	}
	var asking sync.WaitGroup
	for leader, spans := range led {
		asking.Go(func() {
			broker := t.client.Broker(int(leader))
			if remote, _ := askWhichAreRemote(ctx, broker, spans...); len(remote) > 0 {
				// The fetch only has to start the downloads, so it asks for one byte of each partition, and its response is dropped.
				const (
					committed      = true
					responseBytes  = 1 << 20
					partitionBytes = 1
				)
				req := newFetch(committed, responseBytes, partitionBytes, remote...)
				req.Topics[0].TopicID = t.id
				_, _ = broker.Request(ctx, req)
			}
		})
	}
	asking.Wait()
}
