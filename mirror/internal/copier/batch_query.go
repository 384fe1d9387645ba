package copier

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// To check that a copy matches its source, the copier fetches a batch that both logs should have, and compares the two. This file
// fetches such single batches, for many partitions at once.

// batchQuery asks the source for the batch that contains an offset.
type batchQuery struct {
	offset      int64
	leaderEpoch int32
	onResult    func(record.Batch, error)
}

// batchQueries are the queries for one broker that have no result yet.
type batchQueries map[protocol.TopicPartition]batchQuery

// run fetches until all queries have their results. It removes each query that gets one. After an error, the queries without a
// result remain in the map. Several fetches may be needed, because a response has limited room. A broker always sends the first
// batch of a response in full, so each response must settle at least one query. Otherwise run fails.
func (all batchQueries) run(ctx context.Context, conn *source.Conn) error {
	for len(all) > 0 {
		// The limits are small, because only the first batch of each partition is needed.
		const maxBytes, partitionBytes = 1 << 20, minFetchBytes
		resp, err := conn.Fetch(ctx, all.request(maxBytes, partitionBytes))
		if err != nil {
			return err
		}
		anyDelivered := all.deliver(resp)
		if anyDelivered {
			continue
		}
		if err := source.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		return errors.New("the source has not sent the batch that both logs should have")
	}
	return nil
}

func (all batchQueries) request(maxBytes, partitionBytes int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	index := map[string]int{} // the position of each topic in req.Topics, for TopicEntry
	req.MaxBytes = maxBytes
	req.SessionEpoch = -1 // no fetch session
	for tp, query := range all {
		q := kmsg.NewFetchRequestTopicPartition()
		q.Partition = tp.Partition
		q.CurrentLeaderEpoch = query.leaderEpoch
		q.FetchOffset = query.offset
		q.PartitionMaxBytes = partitionBytes
		t := protocol.TopicEntry(&req.Topics, index, tp.Topic,
			func() kmsg.FetchRequestTopic { return kmsg.FetchRequestTopic{Topic: tp.Topic} })
		t.Partitions = append(t.Partitions, q)
	}
	return req
}

// deliver passes the results in a response to their queries, and removes those queries. It reports whether any got a result.
func (all batchQueries) deliver(resp *kmsg.FetchResponse) (anyDelivered bool) {
	for _, t := range resp.Topics {
		for _, q := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: q.Partition}
			query, asked := all[tp]
			if !asked {
				continue
			}
			first, _, err := record.NextEntry(q.RecordBatches)
			if codeErr := source.ErrorForCode(q.ErrorCode); codeErr != nil {
				err = codeErr // the broker's error explains why there is no batch
			}
			if errors.Is(err, record.ErrTruncated) {
				continue // the response has no whole batch of the partition, so its query stays for the next fetch
			}
			query.onResult(first, err)
			delete(all, tp)
			anyDelivered = true
		}
	}
	return anyDelivered
}
