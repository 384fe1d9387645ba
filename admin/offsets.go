package admin

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// Logs has the start and end offsets of the partitions of some topics.
type Logs struct {
	Starts, Ends kadm.ListedOffsets
	Err          error // why some offsets are missing
}

// ListLogs asks for the start and end offsets of topics, both at the same time.
func ListLogs(ctx context.Context, client *kadm.Client, topics ...string) (l Logs) {
	if len(topics) == 0 { // without names, kadm would list all topics
		return l
	}
	var startErr, endErr error
	var asking sync.WaitGroup
	asking.Go(func() { l.Starts, startErr = client.ListStartOffsets(ctx, topics...) })
	asking.Go(func() { l.Ends, endErr = client.ListEndOffsets(ctx, topics...) })
	asking.Wait()
	l.Err = startErr
	if l.Err == nil {
		l.Err = endErr
	}
	return l
}

// Partitions returns the listed partitions in order, also those with an error, which kadm's Offsets would leave out.
func (l Logs) Partitions() []kadm.Offset {
	var all kadm.Offsets
	l.Ends.Each(func(o kadm.ListedOffset) { all.AddOffset(o.Topic, o.Partition, o.Offset, o.LeaderEpoch) })
	return all.Sorted()
}

// Start returns the start offset of a partition, or [diagnose.Unknown].
func (l Logs) Start(topic string, partition int32) int64 { return offsetIn(l.Starts, topic, partition) }

// End returns the end offset of a partition, or [diagnose.Unknown].
func (l Logs) End(topic string, partition int32) int64 { return offsetIn(l.Ends, topic, partition) }

// Bounds returns both offsets of a partition, or the reason why one is unknown.
func (l Logs) Bounds(topic string, partition int32) (start, end int64, err error) {
	listedStart, hasStart := l.Starts.Lookup(topic, partition)
	listedEnd, hasEnd := l.Ends.Lookup(topic, partition)
	switch {
	case listedEnd.Err != nil:
		err = listedEnd.Err
	case listedStart.Err != nil:
		err = listedStart.Err
	case hasStart && hasEnd:
	case l.Err != nil:
		err = l.Err
	default: // no error explains why the partition is missing, so assume that it has no leader
		err = kerr.LeaderNotAvailable
	}
	return listedStart.Offset, listedEnd.Offset, err
}

// Records returns the number of offsets in the known partitions of a topic, or [diagnose.Unknown]. The topic has
// fewer records if it is compacted or has transactions.
func (l Logs) Records(topic string) int64 {
	sum := int64(diagnose.Unknown)
	for partition := range l.Ends[topic] {
		if start := l.Start(topic, partition); start >= 0 {
			// With an unknown end (-1) the difference is negative, and AddKnown skips it.
			sum = diagnose.AddKnown(sum, l.End(topic, partition)-start)
		}
	}
	return sum
}

func offsetIn(offsets kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, found := offsets.Lookup(topic, partition); found && o.Err == nil {
		return o.Offset
	}
	return diagnose.Unknown
}

// Offsets has offsets by topic and partition.
type Offsets map[string]map[int32]int64

func (o Offsets) set(topic string, partition int32, offset int64) {
	if o[topic] == nil {
		o[topic] = map[int32]int64{}
	}
	o[topic][partition] = offset
}

// The timestamps that have a special meaning for [ListOffsets].
const (
	Latest        = -1
	Earliest      = -2
	EarliestLocal = -4 // the first offset on the leader's disk
	LatestTiered  = -5 // the highest offset in the remote store, or −1
)

// firstVersions has the first version of ListOffsets that knows a special timestamp. Other timestamps work in all versions.
var firstVersions = map[int64]int16{EarliestLocal: 8, LatestTiered: 9}

// The isolation levels of [ListOffsets].
const (
	ReadUncommitted = 0
	ReadCommitted   = 1
)

// PartitionError is the error of a broker about one partition.
type PartitionError struct {
	Topic     string
	Partition int32 // negative for the whole topic
	Err       error
}

func (e *PartitionError) Error() string {
	return fmt.Sprintf("partition %s-%d: %v", e.Topic, e.Partition, e.Err)
}

func (e *PartitionError) Unwrap() error { return e.Err }

// ListOffsets returns the first offset at or after a timestamp for each of the partitions. Unlike kadm, it does not ask for
// whole topics, so an offline partition that is not named does no harm.
// If some partitions fail, it returns the offsets of the others, and a [*PartitionError] for the first.
func ListOffsets(ctx context.Context, from kmsg.Requestor, partitions map[string][]int32, timestamp int64, isolation int8) (Offsets, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	return listOffsets(ctx, from, req, partitions, timestamp)
}

// ListLogEnds is like ListOffsets, but returns the ends of the whole logs. Those include uncommitted records, and a gap that no record
// follows.
func ListLogEnds(ctx context.Context, from kmsg.Requestor, partitions map[string][]int32) (Offsets, error) {
	const debuggingConsumer = -2
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingConsumer
	return listOffsets(ctx, from, req, partitions, Latest)
}

// listOffsets adds the partitions to req, and sends it.
func listOffsets(
	ctx context.Context, from kmsg.Requestor, req *kmsg.ListOffsetsRequest, partitions map[string][]int32, timestamp int64,
) (Offsets, error) {
	for topic, numbers := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, n := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = n
			p.Timestamp = timestamp
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	if resp.Version < firstVersions[timestamp] { // an older broker treats the special timestamp as an ordinary time
		return nil, kerr.UnsupportedVersion
	}
	offsets := Offsets{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				offsets.set(t.Topic, p.Partition, p.Offset)
			} else if err == nil {
				err = &PartitionError{Topic: t.Topic, Partition: p.Partition, Err: kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return offsets, err
}

// byLeader has the partitions of each leader, by topic.
type byLeader[P any] map[int32]map[string][]P

func (all byLeader[P]) add(leader int32, topic string, partition P) {
	if all[leader] == nil {
		all[leader] = map[string][]P{}
	}
	all[leader][topic] = append(all[leader][topic], partition)
}
