package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// boundedChunk is a chunk of which only the offsets in [next, end) are to be delivered.
type boundedChunk struct {
	Chunk
	next, end int64
}

// fetchFromLeader fetches the spans of one leader until they are done, or the deadline has passed. It sends the raw batches to
// chunks, and advances the spans.
func (r *Reader) fetchFromLeader(ctx context.Context, leader int32, spans []*Span, deadline time.Time, chunks chan<- boundedChunk) error {
	if err := r.resolveEnds(ctx, spans); err != nil {
		return err
	}
	downloadingSince := time.Now() // reset whenever no span waits for a download from tiered storage
	for len(spans) > 0 && time.Now().Before(deadline) {
		resp, err := r.fetchOnce(ctx, leader, spans)
		if err != nil {
			return err
		}
		outcome, err := r.forwardResponse(ctx, leader, spans, resp, chunks)
		if err != nil {
			return err
		}
		// A span is "unserved" if it got nothing although it is below the high watermark. Either the leader is still downloading
		// its records from the remote store of tiered storage, or compaction has removed them.
		downloading, err := askWhichAreRemote(ctx, r.Client.Broker(int(leader)), slices.Collect(maps.Keys(outcome.unserved))...)
		if err != nil {
			return err
		}
		endCompactedSpans(outcome.unserved, downloading)
		if len(downloading) == 0 {
			downloadingSince = time.Now()
		} else if time.Since(downloadingSince) > slowDownload { // the remote store has delivered nothing for too long
			return &RemoteError{*downloading[0], leader}
		}
		// The spans that have advanced come last in the next request, so that all have their turn.
		hasAdvanced := func(s *Span) bool { return outcome.advanced[s] }
		spans = slices.Concat(lists.WithoutFunc(spans, hasAdvanced), lists.Filter(spans, hasAdvanced))
		spans = slices.DeleteFunc(spans, (*Span).done)
	}
	return nil
}

// resolveEnds replaces AtEnd in the spans with an offset.
func (r *Reader) resolveEnds(ctx context.Context, spans []*Span) error {
	for _, s := range spans {
		if s.Next != AtEnd {
			continue
		}
		end, err := r.listOffset(ctx, s, admin.Latest)
		if err != nil {
			return err
		}
		s.Next = end
	}
	return nil
}

// listOffset asks only for the partition of the span, because other partitions of its topic may have no leader.
func (r *Reader) listOffset(ctx context.Context, s *Span, timestamp int64) (int64, error) {
	var isolation int8 = admin.ReadUncommitted
	if r.Committed {
		isolation = admin.ReadCommitted
	}
	offsets, err := admin.ListOffsets(ctx, r.Client, map[string][]int32{s.Topic: {s.Partition}}, timestamp, isolation)
	if err != nil {
		return 0, err
	}
	offset, found := offsets[s.Topic][s.Partition]
	if !found {
		return 0, NoLeader(s.Topic, s.Partition)
	}
	return offset, nil
}

// The limits of a fetch. A larger batch still comes, alone.
const (
	fetchWait           = 500 * time.Millisecond
	fetchBytes          = 16 << 20
	fetchPartitionBytes = 1 << 20
)

// fetchOnce sends one Fetch request, which waits briefly for records.
func (r *Reader) fetchOnce(ctx context.Context, leader int32, spans []*Span) (*kmsg.FetchResponse, error) {
	req := newFetch(r.Committed, fetchBytes, fetchPartitionBytes, spans...)
	req.MaxWaitMillis = int32(fetchWait.Milliseconds())
	req.MinBytes = 1
	resp, err := req.RequestWith(ctx, r.Client.Broker(int(leader)))
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// newFetch returns a request for the next offsets of spans. The broker responds at once, unless the caller sets a wait.
func newFetch(committed bool, responseBytes, partitionBytes int32, spans ...*Span) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = responseBytes
	if committed {
		req.IsolationLevel = admin.ReadCommitted
	}
	topics := map[string]int{} // their places in the request
	for _, s := range spans {
		i, ok := topics[s.Topic]
		if !ok {
			i = len(req.Topics)
			topics[s.Topic] = i
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: s.Topic})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = s.Partition
		p.FetchOffset = s.Next
		p.PartitionMaxBytes = partitionBytes
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}
	return req
}

// fetchOutcome says what one response has brought for each span.
type fetchOutcome struct {
	advanced map[*Span]bool
	// unserved has the high watermarks of the spans that got nothing although they are behind. It is filled only if the whole
	// response is empty. Otherwise the records of other partitions may just have left no room for these spans.
	unserved map[*Span]int64
}

// forwardResponse calls forwardBatches for each partition of a response. A partition that fails does not hold up the others: the
// first error is returned at the end.
func (r *Reader) forwardResponse(
	ctx context.Context, leader int32, spans []*Span, resp *kmsg.FetchResponse, chunks chan<- boundedChunk,
) (_ fetchOutcome, firstErr error) {
	type place struct {
		topic     string
		partition int32
	}
	asked := map[place]*Span{}
	for _, s := range spans {
		asked[place{s.Topic, s.Partition}] = s
	}
	responseIsEmpty := !slices.ContainsFunc(resp.Topics, hasBatches)
	outcome := fetchOutcome{advanced: map[*Span]bool{}, unserved: map[*Span]int64{}}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			s := asked[place{t.Topic, p.Partition}]
			if s == nil {
				continue
			}
			fetchOffset := s.Next
			if err := r.forwardBatches(ctx, s, p, chunks); err != nil {
				if firstErr == nil {
					// The error becomes a *RemoteError if tiered storage is its cause.
					firstErr = blameStore(ctx, r.Client, leader, s, err)
				}
				continue
			}
			if s.Next > fetchOffset {
				outcome.advanced[s] = true
			} else if responseIsEmpty && s.Next < p.HighWatermark {
				outcome.unserved[s] = p.HighWatermark
			}
		}
	}
	return outcome, firstErr
}

func hasBatches(t kmsg.FetchResponseTopic) bool {
	return slices.ContainsFunc(t.Partitions, func(p kmsg.FetchResponseTopicPartition) bool { return len(p.RecordBatches) > 0 })
}

// forwardBatches sends the batches of one partition to chunks, and advances its span.
func (r *Reader) forwardBatches(ctx context.Context, s *Span, p *kmsg.FetchResponseTopicPartition, chunks chan<- boundedChunk) error {
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		if errors.Is(err, kerr.OffsetOutOfRange) {
			return r.skipDeleted(ctx, s)
		}
		if errors.Is(err, kerr.CorruptMessage) {
			return damageError(s.Topic, s.Partition, s.Next)
		}
		return fmt.Errorf("partition %d of topic %s: %w", s.Partition, s.Topic, err)
	}
	batches, next, err := wholeBatches(p.RecordBatches)
	if err != nil {
		return &dataError{fmt.Errorf("partition %d of topic %s at offset %d: %w", s.Partition, s.Topic, s.Next, err)}
	}
	if len(batches) > 0 {
		c := Chunk{
			Topic:     s.Topic,
			Partition: s.Partition,
			Batches:   batches,
			Aborted:   p.AbortedTransactions,
			Decided:   r.Committed, // a read_committed fetch returns only transactions that have ended
		}
		select {
		case chunks <- boundedChunk{Chunk: c, next: s.Next, end: s.End}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s.Next = max(s.Next, next)
	return nil
}

// skipDeleted moves a span to the first record that still exists.
func (r *Reader) skipDeleted(ctx context.Context, s *Span) error {
	start, err := r.listOffset(ctx, s, admin.Earliest)
	if errors.As(err, new(*admin.PartitionError)) { // the next round looks up the leader again
		return fmt.Errorf("partition %d of topic %s: %w", s.Partition, s.Topic, kerr.LeaderNotAvailable)
	}
	if err != nil {
		return err
	}
	if start <= s.Next { // the offset is not below the log's start, so it must be beyond its end
		return &dataError{&OffsetGoneError{*s}}
	}
	s.Next = start
	return nil
}

// endCompactedSpans marks as done the unserved spans for which no record can come any more. If such a span is not waiting for a
// download, compaction has removed its records up to the high watermark.
func endCompactedSpans(unserved map[*Span]int64, downloading []*Span) {
	for s, highWatermark := range unserved {
		hasEnd := s.End != Follow // with Follow, the span goes on to read new records
		if hasEnd && s.End <= highWatermark && !slices.Contains(downloading, s) {
			s.Next = s.End
		}
	}
}
