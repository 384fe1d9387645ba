// Package offsetreset plans new offsets for a group, for the commands and the console, and reads files of offsets. It is a Kafka
// client.
package offsetreset

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Target says to which offsets a group is reset. At most one field is set. Without one, the target is the
// present offset, or the end if there is none.
type Target struct {
	Earliest, Latest bool
	Offset, Shift    *int64
	At               *time.Time
	Each             kadm.Offsets // an offset for each partition; one that is missing keeps the present offset
}

// Offset is a partition of a plan.
type Offset struct {
	Topic     string
	Partition int32
	Offset    *int64 // the present offset; nil if there is none
	NewOffset int64
	NewLag    int64
}

// ErrNoPartition is the cause of a failure for a partition that its topic does not have.
var ErrNoPartition = errors.New("there is no such partition")

// Plan returns the new offsets of the wanted partitions, sorted. The set wanted must have at least one topic. If wanted lists no
// partitions for a topic, all partitions of that topic are meant. An offset outside the log is replaced by the log's start or end.
// failures has the partitions for which there is no plan.
func Plan(
	ctx context.Context, client *kgo.Client, committed kadm.Offsets, wanted kadm.TopicsSet, target Target,
) (plan []Offset, failures []admin.PartitionError, err error) {
	topics := wanted.Topics()
	logs := admin.ListLogs(ctx, kadm.NewClient(client), topics...)
	if logs.Err != nil {
		return nil, nil, logs.Err
	}
	var offsetsAtTime kadm.ListedOffsets // only with target.At
	if target.At != nil {
		// Times before 1970 have special meanings in the request.
		offsetsAtTime, err = kadm.NewClient(client).ListOffsetsAfterMilli(ctx, max(target.At.UnixMilli(), 0), topics...)
		if err != nil {
			return nil, nil, err
		}
	}
	var allGaps admin.TopicGaps
	if target.Shift == nil {
		allGaps = logs.Gaps(ctx, client)
	} else { // the present offset may be in a gap that the end does not show
		allGaps = logs.AllGaps(ctx, client)
	}
	plan = []Offset{}
	for _, tp := range logs.Partitions() {
		isWanted := len(wanted[tp.Topic]) == 0 || wanted.Lookup(tp.Topic, tp.Partition)
		isTopicError := tp.Partition < 0 // kadm reports the error of a whole topic as partition −1
		if !isWanted && !isTopicError {
			continue
		}
		start, end, err := logs.Bounds(tp.Topic, tp.Partition)
		var atTime int64
		if err == nil && target.At != nil {
			atTime, err = offsetAtTime(offsetsAtTime, tp.Topic, tp.Partition)
		}
		if err != nil {
			failures = append(failures, admin.PartitionError{Topic: tp.Topic, Partition: tp.Partition, Err: err})
			continue
		}
		p := Offset{Topic: tp.Topic, Partition: tp.Partition}
		stored, found := committed.Lookup(tp.Topic, tp.Partition)
		if presentOffset := stored.At; found && presentOffset >= 0 {
			p.Offset = &presentOffset
		}
		gaps := allGaps[tp.Topic][tp.Partition]
		asked := target.of(p.Offset, start, end, atTime, gaps)
		if own, ok := target.Each.Lookup(tp.Topic, tp.Partition); ok {
			asked = own.At
		}
		p.NewOffset = min(max(asked, start), end)
		p.NewLag = gaps.Between(p.NewOffset, end)
		plan = append(plan, p)
	}
	// Report the first wanted partition that does not exist, but only if nothing else has failed. After the failure of a whole
	// topic, for example, even its existing partitions are missing from logs.Ends.
	wanted.Each(func(topic string, partition int32) {
		if _, ok := logs.Ends.Lookup(topic, partition); !ok && len(failures) == 0 {
			failures = append(failures, admin.PartitionError{Topic: topic, Partition: partition, Err: ErrNoPartition})
		}
	})
	return plan, failures, nil
}

func offsetAtTime(results kadm.ListedOffsets, topic string, partition int32) (int64, error) {
	result, hasResponse := results.Lookup(topic, partition)
	if !hasResponse {
		result.Err = kerr.LeaderNotAvailable
	}
	return result.Offset, explain.TimeSearch(result.Err, topic)
}

// of returns the target offset in one partition, which may be outside of the log. atTime is the first offset at or after t.At.
func (t Target) of(committed *int64, start, end, atTime int64, gaps record.Gaps) int64 {
	present := end
	if committed != nil {
		present = *committed
	}
	switch {
	case t.Earliest:
		return start
	case t.Latest:
		return end
	case t.Offset != nil:
		return *t.Offset
	case t.At != nil:
		return atTime
	case t.Shift != nil:
		const maxShift = 1 << 62 // keeps the sum from overflowing
		return gaps.Shift(present, min(max(*t.Shift, -maxShift), maxShift))
	}
	return present
}

// Offsets returns the new offsets of a plan.
func Offsets(plan []Offset) kadm.Offsets {
	offsets := kadm.Offsets{}
	for _, p := range plan {
		const noLeaderEpoch = -1
		offsets.AddOffset(p.Topic, p.Partition, p.NewOffset, noLeaderEpoch)
	}
	return offsets
}
