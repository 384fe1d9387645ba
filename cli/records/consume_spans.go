package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// spanFinder finds out which offsets the flags of "consume" mean.
type spanFinder struct {
	connect.Cluster
	flags  consumeFlags
	topics []string
}

// offsetLister lists the bounds of partitions.
type offsetLister interface {
	ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListCommittedOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
}

// find returns the offsets to read of each partition. With --last they are whole partitions.
func (r spanFinder) find(ctx context.Context, warnings io.Writer) ([]records.Span, error) {
	if r.flags.allowLeaderless {
		return r.spansWithLeaderless(ctx, warnings)
	}
	return r.spans(ctx, r.Admin)
}

// spans returns the spans of the partitions that the lister lists.
func (r spanFinder) spans(ctx context.Context, lister offsetLister) ([]records.Span, error) {
	ends, err := r.readableEnds(ctx, lister)
	if err != nil {
		return nil, err
	}
	starts, err := r.list(ctx, lister.ListStartOffsets)
	if err != nil {
		return nil, err
	}
	firstOffset, err := r.chooseFirstOffset(ctx, admin.Logs{Starts: starts, Ends: ends})
	if err != nil {
		return nil, err
	}
	stopOffsets := ends
	if r.flags.until != "" {
		if stopOffsets, err = r.offsetsAtTime(ctx, "until", r.flags.until); err != nil {
			return nil, err
		}
	}
	if err := r.checkPartitionsExist(ends); err != nil {
		return nil, err
	}
	var spans []records.Span
	for _, o := range ends.Offsets().Sorted() {
		if len(r.flags.partitions) > 0 && !slices.Contains(r.flags.partitions, o.Partition) {
			continue
		}
		next, err := firstOffset(o)
		if err != nil {
			return nil, err
		}
		s := records.Span{Topic: o.Topic, Partition: o.Partition, Next: next, End: records.Follow}
		if r.flags.exit || r.flags.until != "" || r.flags.last > 0 {
			s.End = stopOffsets[o.Topic][o.Partition].Offset
		}
		spans = append(spans, s)
	}
	return spans, nil
}

// readableEnds returns where the partitions end for this reader: at the high watermark, or with read_committed at the last stable offset.
func (r spanFinder) readableEnds(ctx context.Context, lister offsetLister) (kadm.ListedOffsets, error) {
	highWatermarks, err := r.list(ctx, lister.ListEndOffsets)
	if err != nil {
		return nil, err
	}
	if r.flags.readsCommitted() {
		return r.list(ctx, lister.ListCommittedOffsets)
	}
	return highWatermarks, nil
}

// checkPartitionsExist returns an error if a topic lacks a partition that the user has chosen.
func (r spanFinder) checkPartitionsExist(ends kadm.ListedOffsets) error {
	for _, partition := range r.flags.partitions {
		for _, topic := range r.topics {
			if _, ok := ends.Lookup(topic, partition); !ok {
				return exit.Errorf(exit.NotFound, "topic %s has no partition %d", topic, partition)
			}
		}
	}
	return nil
}

// firstOffsetFunc returns where the reading of a partition begins. o names the partition, and o.At is its end offset.
type firstOffsetFunc func(o kadm.Offset) (int64, error)

// chooseFirstOffset returns the firstOffsetFunc that the flags ask for.
func (r spanFinder) chooseFirstOffset(ctx context.Context, logs admin.Logs) (firstOffsetFunc, error) {
	start := func(o kadm.Offset) int64 { return logs.Starts[o.Topic][o.Partition].Offset }
	fromStart := func(o kadm.Offset) (int64, error) { return start(o), nil }
	fromEnd := func(o kadm.Offset) (int64, error) { return o.At, nil }
	f := r.flags
	wantsOldest := f.fromBeginning || f.offset == "earliest" || f.offset == "beginning"
	hasEnd := f.exit || f.until != ""
	switch {
	case f.since != "":
		since, err := r.offsetsAtTime(ctx, "since", f.since)
		return func(o kadm.Offset) (int64, error) { return since[o.Topic][o.Partition].Offset, nil }, err
	case wantsOldest:
		return fromStart, nil
	case f.last > 0: // printLast searches the whole partition for its last records
		return fromStart, nil
	case f.offset == "" && hasEnd: // a reading that stops at the end would find nothing if it also began there
		return fromStart, nil
	case f.offset == "", f.offset == "latest", f.offset == "end":
		return fromEnd, nil
	}
	n, err := strconv.ParseInt(f.offset, 10, 64)
	if err != nil {
		return nil, exit.Usagef("--offset %q is not accepted; it takes a number, -N for N records before the end, earliest or latest", f.offset)
	}
	if n < 0 {
		gaps := logs.Gaps(ctx, r.Client.Client)
		return func(o kadm.Offset) (int64, error) {
			return max(gaps[o.Topic][o.Partition].Shift(o.At, n), start(o)), nil
		}, nil
	}
	return func(o kadm.Offset) (int64, error) { return n, checkOffset(n, start(o), o) }, nil
}

// checkOffset returns an error if the offset n lies outside of a partition.
func checkOffset(n, start int64, end kadm.Offset) error {
	if n < start || n > end.At {
		message := fmt.Sprintf("partition %d of topic %s has the offsets %d to %d, not %d", end.Partition, end.Topic, start, end.At, n)
		return &explain.Error{Text: message, Err: kerr.OffsetOutOfRange}
	}
	return nil
}

// offsetsAtTime returns the first offset of each partition since the time in a flag.
func (r spanFinder) offsetsAtTime(ctx context.Context, flag, text string) (kadm.ListedOffsets, error) {
	t, err := cmdline.ParseTimeForReading(flag, text, time.Now(), io.Discard) // checkPeriod has printed the warnings already
	if err != nil {
		return nil, err
	}
	listed, err := r.list(ctx, func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return r.Admin.ListOffsetsAfterMilli(ctx, t.UnixMilli(), topics...)
	})
	return listed, explain.TimeSearch(err, strings.Join(r.topics, ", "))
}

// endAtOpenTransactions is for --until with read_committed. The offset at that time may lie beyond the last stable offset, which the
// reader cannot pass. The function shortens such spans, and warns of each.
//
// It lists the last stable offsets anew, because they must be newer than the ends of the spans. Otherwise a record that was produced
// between the two listings would look like an open transaction.
func (r spanFinder) endAtOpenTransactions(ctx context.Context, spans []records.Span, warnings io.Writer) error {
	stableOffsets, err := r.list(ctx, r.Admin.ListCommittedOffsets)
	if err != nil {
		return err
	}
	for i, s := range spans {
		stable := stableOffsets[s.Topic][s.Partition].Offset
		if stable < s.End && s.Next < s.End {
			spans[i].End = stable
			output.Warn(warnings, fmt.Sprintf("partition %d of topic %s has an open transaction at offset %d, "+
				"so the records from there to --until are left out", s.Partition, s.Topic, stable))
		}
	}
	return nil
}

// offsetsRequest asks for one kind of offset.
type offsetsRequest func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// list returns an offset of each partition of the topics. It asks again while a partition changes its leader.
func (r spanFinder) list(ctx context.Context, ask offsetsRequest) (kadm.ListedOffsets, error) {
	for {
		listed, err := r.listOnce(ctx, ask)
		changing := errors.Is(err, kerr.OffsetNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
		if !changing {
			return listed, err
		}
		if interrupted := async.Sleep(ctx, 100*time.Millisecond); interrupted != nil {
			return listed, err
		}
	}
}

func (r spanFinder) listOnce(ctx context.Context, ask offsetsRequest) (kadm.ListedOffsets, error) {
	listed, err := ask(ctx, r.topics...)
	if err != nil {
		return nil, explain.For(err, "", "topic %s", strings.Join(r.topics, ", "))
	}
	for _, topic := range r.topics {
		for _, o := range listed[topic] {
			if o.Err != nil {
				return nil, explain.For(o.Err, "", "topic %s", topic)
			}
		}
	}
	return listed, nil
}
