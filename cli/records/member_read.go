package records

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
)

// read prints the records of a group member's partitions. next has the position in each: an offset, startAtEnd or
// awaitingCommittedOffset. With --exit, read returns at the present ends of the partitions. Otherwise it waits for new records
// until readCtx ends, as it does when the assignment changes.
//
// If read has to skip a partition for now, it returns soon with a skipReason, so that the caller can try again.
func (m *member) read(readCtx context.Context, next map[topicPartition]int64) (skipReason, err error) {
	spans, listErr := m.spans(readCtx, next)
	if refused, ok := errors.AsType[*kerr.Error](listErr); ok && !refused.Retriable {
		return nil, listErr
	}
	skipReason = listErr // it may be temporary, so read the other partitions meanwhile
	if m.flags.exit {
		return skipReason, m.readToEnds(readCtx, spans)
	}
	followCtx := readCtx
	if skipReason != nil { // follow only for a moment, so that the caller soon tries the skipped partition again
		var cancel context.CancelFunc
		followCtx, cancel = context.WithTimeout(readCtx, 2*time.Second)
		defer cancel()
	}
	return skipReason, m.follow(readCtx, followCtx, spans)
}

// spans returns the range of offsets to read in each partition. If it cannot get an end offset that it needs, it returns an error,
// together with the other partitions' spans.
func (m *member) spans(ctx context.Context, next map[topicPartition]int64) (spans []records.Span, err error) {
	ends, requestErr := m.listEnds(ctx, next)
	for tp, offset := range next {
		if offset == awaitingCommittedOffset {
			continue
		}
		if !m.needsEnd(offset) {
			spans = append(spans, tp.span(offset, records.Follow))
			continue
		}
		end, found := ends.Lookup(tp.topic, tp.partition)
		switch {
		case !found || end.Err != nil:
			cause := cmp.Or[error](end.Err, requestErr, kerr.LeaderNotAvailable)
			err = explain.For(cause, "", "partition %d of topic %s", tp.partition, tp.topic)
		case offset == startAtEnd: // never with --exit
			spans = append(spans, tp.span(end.Offset, records.Follow))
		case offset > end.Offset && !m.flags.readsCommitted():
			// With read_committed, end is only the last stable offset, so a higher position proves nothing.
			start, startErr := m.startBeyondEnd(ctx, tp, offset)
			if startErr != nil {
				err = explain.For(startErr, "", "partition %d of topic %s", tp.partition, tp.topic)
				continue
			}
			spans = append(spans, tp.span(start, end.Offset))
		default:
			spans = append(spans, tp.span(offset, end.Offset))
		}
	}
	return spans, err
}

// startBeyondEnd returns where to go on from a position beyond the end that consumers see. In a gap the position stays. Otherwise the
// topic was created again.
func (m *member) startBeyondEnd(ctx context.Context, tp topicPartition, position int64) (int64, error) {
	ends, err := admin.ListLogEnds(ctx, m.reader.Client, map[string][]int32{tp.topic: {tp.partition}})
	end, found := ends[tp.topic][tp.partition]
	if !found {
		return 0, cmp.Or[error](err, kerr.LeaderNotAvailable)
	}
	if position > end {
		return oldestOffset, nil
	}
	return position, nil
}

// needsEnd reports whether a read from this position needs the partition's end offset: to begin there, or to stop there.
func (m *member) needsEnd(position int64) bool { return position == startAtEnd || m.flags.exit }

// listEnds returns the end offsets of the topics that need them.
func (m *member) listEnds(ctx context.Context, next map[topicPartition]int64) (kadm.ListedOffsets, error) {
	topics := kadm.TopicsSet{}
	for tp, offset := range next {
		if m.needsEnd(offset) {
			topics.Add(tp.topic)
		}
	}
	if len(topics) == 0 {
		return nil, nil
	}
	adminClient := kadm.NewClient(m.reader.Client)
	if m.flags.readsCommitted() {
		return adminClient.ListCommittedOffsets(ctx, topics.Topics()...) // the last stable offsets, and not the group's commits
	}
	return adminClient.ListEndOffsets(ctx, topics.Topics()...)
}

func (tp topicPartition) span(next, end int64) records.Span {
	return records.Span{Topic: tp.topic, Partition: tp.partition, Next: next, End: end}
}

// readToEnds prints the records of spans that have an end.
func (m *member) readToEnds(readCtx context.Context, spans []records.Span) error {
	m.setPositions(readCtx, spans, spanStart)
	err := m.reader.Read(readCtx, spans, func(fetched []*kgo.Record) error { return m.print(readCtx, fetched) })
	if err != nil {
		return ignoreTimeLimit(readCtx, err)
	}
	m.setPositions(readCtx, spans, spanEnd) // the last offsets may have no record to print
	return nil
}

// follow prints the records of endless spans until followCtx ends. readCtx, its parent, ends when the assignment changes.
func (m *member) follow(readCtx, followCtx context.Context, spans []records.Span) error {
	m.setPositions(readCtx, spans, spanStart)
	err := m.reader.Read(followCtx, spans, func(fetched []*kgo.Record) error { return m.print(readCtx, fetched) })
	if err != nil {
		return ignoreTimeLimit(followCtx, err)
	}
	<-followCtx.Done() // Read has returned because there are no spans
	return nil
}

// ignoreTimeLimit returns err, or nil if err only says that the time of ctx is over.
func ignoreTimeLimit(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
		return nil
	}
	return err
}

// setPositions sets the next offset of each span's partition to position(span). It does nothing if readCtx has ended, because the
// assignment may then have changed.
func (m *member) setPositions(readCtx context.Context, spans []records.Span, position func(records.Span) int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range spans {
		if readCtx.Err() == nil {
			m.next[topicPartition{s.Topic, s.Partition}] = position(s)
		}
	}
}

func spanStart(s records.Span) int64 { return s.Next }

// spanEnd returns the end of a span, or its start if that is higher.
func spanEnd(s records.Span) int64 { return max(s.Next, s.End) }

// print prints records of one partition and marks them for the next commit, unless the assignment has changed.
func (m *member) print(readCtx context.Context, fetched []*kgo.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if readCtx.Err() != nil {
		return readCtx.Err()
	}
	var last *kgo.Record
	var printErr error
	for _, r := range fetched {
		printErr = m.printer.print(r)
		if printErr == nil || errors.Is(printErr, ErrMaxMessages) { // r was printed in both cases
			last = r
		}
		if printErr != nil {
			break
		}
	}
	if err := m.printer.flush(); err != nil {
		return err
	}
	if last != nil {
		if !m.flags.skipCommits {
			m.printed.mark(last)
		}
		m.next[topicPartition{last.Topic, last.Partition}] = last.Offset + 1
		m.lastActivityAt = time.Now()
	}
	return printErr
}
