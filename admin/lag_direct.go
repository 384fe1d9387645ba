package admin

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// groupsPerRequest limits the size of a response about many groups.
const groupsPerRequest = 200

// LagsAt is a faster [Lags] for thousands of groups. Lags spends most of its time finding each coordinator and leader. LagsAt
// gets them from the caller instead. Each group must have its Coordinator, as [ListGroupsAt] sets it. The function metadata must
// return all topics with their leaders. It is called only if a group has offsets.
//
// LagsAt first fetches the committed offsets, and then lists the start and end offsets of their topics. It retries no request,
// leaves out the members, and does not sort the partitions. The error says why the lag of some partitions is unknown.
func LagsAt(
	ctx context.Context, client *kgo.Client, groups []Group, metadata func(context.Context) (*kmsg.MetadataResponse, error),
) ([]GroupLag, error) {
	lags := committedAt(ctx, client, groups, anyOffsets)
	topics := map[string]bool{}
	for _, lag := range lags {
		for _, p := range lag.Partitions {
			topics[p.Topic] = true
		}
	}
	logs := newLagLogs()
	if len(topics) > 0 {
		cluster, err := metadata(ctx)
		if err != nil {
			return lags, err
		}
		logs.readBounds(ctx, client, cluster, topics)
	}
	for i := range lags {
		lags[i].complete = lags[i].Err == nil && lags[i].offsetErr == nil
		logs.fail(lags[i].offsetErr)
	}
	logs.fillIn(lags)
	leaveOutGaps(ctx, client, lags)
	return lags, logs.err
}

// The values of RequireStable in OffsetFetch. With stableOffsets, a partition fails while a commit is under way.
const anyOffsets, stableOffsets = false, true

// committedAt asks the coordinators of groups for the committed offsets. The lags have no ends.
func committedAt(ctx context.Context, client *kgo.Client, groups []Group, requireStable bool) []GroupLag {
	lags := make([]GroupLag, len(groups))
	coordinated := map[int32][]namedLag{}
	for i, g := range groups {
		coordinated[g.Coordinator] = append(coordinated[g.Coordinator], namedLag{g.Name, &lags[i]})
	}
	var asking sync.WaitGroup
	for coordinator, all := range coordinated {
		asking.Go(func() {
			for part := range slices.Chunk(all, groupsPerRequest) {
				fetchOffsets(ctx, client.Broker(int(coordinator)), part, requireStable)
			}
		})
	}
	asking.Wait()
	return lags
}

// namedLag points to the result for one group.
type namedLag struct {
	group string
	*GroupLag
}

// add adds a committed offset, or the error of its partition. It does nothing if the group has an error, or there is no offset.
func (g namedLag) add(topic string, partition int32, code int16, offset int64) {
	err := kerr.ErrorForCode(code)
	switch {
	case g.Err != nil, isDeleted(err), err == nil && offset < 0:
		return
	case err != nil:
		g.offsetErr = &PartitionError{Topic: topic, Partition: partition, Err: err}
		g.unknownOffsets = append(g.unknownOffsets, topicPartition{topic, partition})
		offset = diagnose.Unknown
	}
	g.Partitions = append(g.Partitions, PartitionLag{Topic: topic, Partition: partition, Committed: offset, End: diagnose.Unknown})
}

// withTopicNames limits an OffsetFetch request to the versions whose responses identify topics by name.
type withTopicNames struct{ *kmsg.OffsetFetchRequest }

func (withTopicNames) MaxVersion() int16 { return 9 }

func fetchOffsets(ctx context.Context, coordinator kmsg.Requestor, groups []namedLag, requireStable bool) {
	byName := make(map[string]namedLag, len(groups))
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = requireStable
	for _, g := range groups {
		byName[g.group] = g
		one := kmsg.NewOffsetFetchRequestGroup()
		one.Group = g.group
		req.Groups = append(req.Groups, one)
	}
	resp, err := coordinator.Request(ctx, withTopicNames{req})
	if err != nil {
		failAll(groups, err)
		return
	}
	const manyGroups = 8                // the first version for several groups, since Kafka 3.0
	if resp.GetVersion() < manyGroups { // the client has fallen back to a version that ignores req.Groups
		fetchOffsetsOneByOne(ctx, coordinator, groups)
		return
	}
	for _, fetched := range resp.(*kmsg.OffsetFetchResponse).Groups {
		g, asked := byName[fetched.Group]
		if !asked {
			continue
		}
		g.Err = kerr.ErrorForCode(fetched.ErrorCode)
		for _, t := range fetched.Topics {
			for _, p := range t.Partitions {
				g.add(t.Topic, p.Partition, p.ErrorCode, p.Offset)
			}
		}
	}
}

// fetchOffsetsOneByOne asks a coordinator of Kafka before 3.0, which takes one group per request.
func fetchOffsetsOneByOne(ctx context.Context, coordinator kmsg.Requestor, groups []namedLag) {
	for i, g := range groups {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Group = g.group // a request without topics asks for all topics of the group
		fetched, err := req.RequestWith(ctx, coordinator)
		if err != nil {
			failAll(groups[i:], err) // the others would fail, too
			return
		}
		g.Err = kerr.ErrorForCode(fetched.ErrorCode)
		for _, t := range fetched.Topics {
			for _, p := range t.Partitions {
				g.add(t.Topic, p.Partition, p.ErrorCode, p.Offset)
			}
		}
	}
}

func failAll(groups []namedLag, err error) {
	for _, g := range groups {
		g.Err = err
	}
}

// readBounds adds the start and end offsets of all partitions of topics. It takes their leaders from metadata. To limit the memory for
// the responses, it asks in portions of about entriesInFlight offsets.
func (l *lagLogs) readBounds(ctx context.Context, client *kgo.Client, metadata *kmsg.MetadataResponse, topics map[string]bool) {
	// A topic counts as deleted until the loop finds it in metadata.
	l.deleted = maps.Clone(topics)
	led := byLeader[int32]{} // the partitions for the next requests, by leader and topic
	portionSize := 0         // the partitions since the last requests, also those without a leader
	topicsDone := 0
	for _, t := range metadata.Topics {
		topic := text.OrEmpty(t.Topic)
		if !topics[topic] {
			continue
		}
		delete(l.deleted, topic)
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				l.fail(&PartitionError{Topic: topic, Partition: p.Partition, Err: kerr.LeaderNotAvailable})
				continue
			}
			led.add(p.Leader, topic, p.Partition)
		}
		portionSize += len(t.Partitions)
		topicsDone++
		if 2*portionSize >= entriesInFlight { // two offsets for each partition
			l.add(listStartsAndEnds(ctx, client, led))
			progress.Report(ctx, progress.Step{What: "reading the ends of topics", Done: topicsDone, Total: len(topics)})
			led = byLeader[int32]{}
			portionSize = 0
		}
	}
	l.add(listStartsAndEnds(ctx, client, led))
}

func listStartsAndEnds(ctx context.Context, client *kgo.Client, led byLeader[int32]) (l Logs) {
	var startErr, endErr error
	var asking sync.WaitGroup
	asking.Go(func() { l.Starts, startErr = listFromLeaders(ctx, client, led, Earliest) })
	asking.Go(func() { l.Ends, endErr = listFromLeaders(ctx, client, led, Latest) })
	asking.Wait()
	l.Err = endErr
	if l.Err == nil {
		l.Err = startErr
	}
	return l
}

func listFromLeaders(ctx context.Context, client *kgo.Client, led byLeader[int32], timestamp int64) (kadm.ListedOffsets, error) {
	results, errs := AskAll(slices.Sorted(maps.Keys(led)), func(leader int32) (Offsets, error) {
		return ListOffsets(ctx, client.Broker(int(leader)), led[leader], timestamp, ReadUncommitted)
	})
	listed := kadm.ListedOffsets{}
	for _, offsets := range results {
		for topic, partitions := range offsets {
			if listed[topic] == nil {
				listed[topic] = map[int32]kadm.ListedOffset{}
			}
			for partition, offset := range partitions {
				listed[topic][partition] = kadm.ListedOffset{Topic: topic, Partition: partition, Offset: offset}
			}
		}
	}
	return listed, firstNonNil(errs)
}
