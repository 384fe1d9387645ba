package copier

import (
	"context"
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// A fetch that names topics without their ids may be answered from a new topic that has replaced the original under the same
// name. This file keeps such records from being appended.
//
// A deleted topic never returns. So if the source still has the original after a response, that response came from the original.

// dropRecreatedTopics returns the parts of a response that came from the original topics, and gives the other partitions back to the
// Copier, which tries them again later. It checks only the partitions for which the response has records or new offsets.
func (f *fetcher) dropRecreatedTopics(ctx context.Context, parts []responsePart) []responsePart {
	var changed []*Partition
	for _, r := range parts {
		if len(r.RecordBatches) > 0 || r.LogStartOffset != r.partition.sourceStart || r.HighWatermark != r.partition.sourceEnd {
			changed = append(changed, r.partition)
		}
	}
	if len(changed) == 0 {
		return parts
	}
	var errs map[*Partition]error
	// The check sends requests on the connection whose buffer still holds the fetched records. KeepResponse protects that buffer.
	f.conn.KeepResponse(func() { errs = f.checkOriginals(ctx, changed) })
	return slices.DeleteFunc(parts, func(r responsePart) bool {
		err := errs[r.partition]
		if err != nil {
			f.drop(r.partition, err)
		}
		return err != nil
	})
}

// checkOriginals returns an error for each partition whose topic may have been replaced at the source. It compares the topic
// ids. If the source has no topic ids, it compares batches instead.
func (f *fetcher) checkOriginals(ctx context.Context, partitions []*Partition) map[*Partition]error {
	errs := map[*Partition]error{}
	metadata, err := f.conn.Metadata(ctx, topicsOf(partitions))
	if err != nil {
		for _, p := range partitions {
			errs[p] = err
		}
		return errs
	}
	var toCompare []*Partition
	for _, p := range partitions {
		if _, err := metadata.Leader(p.name, p.id); err != nil { // Leader also checks that the source's topic has this id
			errs[p] = err
			continue
		}
		lacksID := metadata.Topics[p.name.Topic].ID.IsZero()
		// If the fetch has requested the last batch again, the append compares that batch anyway.
		refetchesLast := p.awaitsComparison()
		if lacksID && !refetchesLast {
			toCompare = append(toCompare, p)
		}
	}
	f.compareLastBatches(ctx, toCompare, errs)
	return errs
}

// compareLastBatches compares the last batch of each local log with the source's batch at that offset. It fetches those batches
// together. It adds an error to errs for each partition whose batches differ, or cannot be read.
func (f *fetcher) compareLastBatches(ctx context.Context, partitions []*Partition, errs map[*Partition]error) {
	queries := batchQueries{}
	for _, p := range partitions {
		onCompared := func(result error) { errs[p] = result } // called during queries.run
		if err := queries.addLastBatch(p, onCompared); err != nil {
			errs[p] = err
		}
	}
	err := queries.run(ctx, f.conn)
	for unanswered := range queries { // run has removed the queries that got a result
		p := f.session.members[unanswered]
		errs[p] = err
	}
}

// errOtherBatch does not yet mean that the logs have diverged. As after other errors, the copying of the
// partition starts again with a comparison of both logs. Only that comparison decides.
var errOtherBatch = errors.New("the source's copy of the last batch has changed")

// addLastBatch adds a query that compares the last batch of the local log with the source's batch at that offset. onCompared gets
// nil if they are the same.
func (all batchQueries) addLastBatch(p *Partition, onCompared func(error)) error {
	log, err := p.leadership.Log()
	if err != nil {
		return err
	}
	own, err := tailAt(log, log.EndOffset()) // the end offset and the last batch of the local log
	if err != nil {
		return err
	}
	// The source has deleted the batch if its log starts after it, or if the fetch has had to skip ahead to the source's start.
	goneAtSource := p.sourceStart >= own.end || p.fetchOffset > own.end
	if own.last == nil || goneAtSource {
		return nil
	}
	all[p.name] = batchQuery{
		offset:      own.end - 1,
		leaderEpoch: p.sourceEpoch,
		onResult: func(theirs record.Batch, err error) {
			if err == nil && !isSameBatch(own.last, theirs, log.Config().Compact) {
				err = errOtherBatch
			}
			onCompared(err)
		},
	}
	return nil
}
