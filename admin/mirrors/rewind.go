package mirrors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Some commands truncate the logs of a mirror's topics, for example to discard the records of a failover test. A group whose
// offset is beyond the new end would then skip the records that get those offsets later. This file sets such groups back.

// parallelGroups is how many groups are read at a time.
const parallelGroups = 32

// noBrokerMessage tells explain.For that a broker has sent no text with its error.
const noBrokerMessage = ""

// logEnds has the end offsets of the logs after their truncation, by topic and partition.
type logEnds map[string]map[int32]int64

func (e logEnds) add(topic string, partition int32, end int64) {
	if e[topic] == nil {
		e[topic] = map[int32]int64{}
	}
	e[topic][partition] = end
}

type rewindMode int

const (
	checkOnly    rewindMode = iota // only check that no group which reads the logs has members
	lowerOffsets                   // also change the offsets
)

// rewindGroups lowers every group offset that is above the end of a truncated log to that end. It fails if a group that reads these
// logs has members. After an error it tries again, until c.Patience has passed.
func (c *Command) rewindGroups(ctx context.Context, ends logEnds, mode rewindMode) error {
	if len(ends) == 0 {
		return nil
	}
	return Poll(ctx, After(c.Patience), func() error {
		err := c.tryRewindGroups(ctx, ends, mode)
		c.waitsFor(err) // tells the user why the command waits
		return err
	})
}

// tryRewindGroups is one attempt of rewindGroups. After an error with one group, it still sets the other groups back.
func (c *Command) tryRewindGroups(ctx context.Context, ends logEnds, mode rewindMode) (firstErr error) {
	groups, err := c.allGroups(ctx, slices.Collect(maps.Keys(ends)))
	if err != nil {
		return err
	}
	for some := range slices.Chunk(groups, parallelGroups) {
		changed, errs := admin.AskAll(some, func(g admin.Group) (bool, error) { return c.rewindGroup(ctx, g, ends, mode) })
		for i, g := range some {
			if errs[i] != nil && firstErr == nil {
				firstErr = explain.For(errs[i], noBrokerMessage, "group %s", g.Name)
			}
			if changed[i] {
				c.rewound = append(c.rewound, g.Name)
			}
		}
	}
	return firstErr
}

// Rewound returns the groups that were set back.
func (c *Command) Rewound() []string { return lists.Distinct(c.rewound) }

// allGroups lists the groups. It fails if the brokers would silently leave out some of them, or their offsets in the topics.
// That can happen if the user may not describe a topic, if a partition has no leader, or if a coordinator changes meanwhile.
func (c *Command) allGroups(ctx context.Context, topics []string) ([]admin.Group, error) {
	metadata, err := admin.Metadata(ctx, c.Client, append(topics, protocol.ConsumerOffsetsTopic)...)
	if err != nil {
		return nil, err
	}
	for _, t := range metadata.Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return nil, explain.Code(t.ErrorCode, nil, "topic %s", text.OrEmpty(t.Topic))
		}
		if slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
			return nil, fmt.Errorf("a partition of %s has no leader", text.OrEmpty(t.Topic))
		}
	}
	before, err := c.coordinatorEpochs(ctx)
	if err != nil {
		return nil, err
	}
	groups, err := admin.ListGroups(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	after, err := c.coordinatorEpochs(ctx)
	if err != nil {
		return nil, err
	}
	if !maps.Equal(before, after) { // while groups move to another coordinator, neither broker lists them
		return nil, errors.New("a coordinator of groups has changed")
	}
	return groups, nil
}

// coordinatorEpochs returns the leader epoch of each partition of __consumer_offsets. It asks the leaders themselves, because
// the metadata may be outdated.
func (c *Command) coordinatorEpochs(ctx context.Context) (map[int32]int32, error) {
	ends, err := kadm.NewClient(c.Client).ListEndOffsets(ctx, protocol.ConsumerOffsetsTopic)
	if err != nil {
		return nil, explain.For(err, noBrokerMessage, "topic %s", protocol.ConsumerOffsetsTopic)
	}
	epochs := map[int32]int32{}
	for partition, end := range ends[protocol.ConsumerOffsetsTopic] {
		if partition < 0 { // kadm reports a missing topic as partition -1; the topic is missing until a group needs it
			continue
		}
		if end.Err != nil {
			return nil, explain.For(end.Err, noBrokerMessage, "topic %s", protocol.ConsumerOffsetsTopic)
		}
		epochs[partition] = end.LeaderEpoch
	}
	return epochs, nil
}

// rewindGroup lowers the offsets of one group. A queue also remembers single finished records above its start offset, and some
// of them may lie beyond the new end. It forgets them when its start offset is set. So rewindGroup sets the start offset of a
// queue even if the value stays the same.
func (c *Command) rewindGroup(ctx context.Context, g admin.Group, ends logEnds, mode rewindMode) (changed bool, _ error) {
	client := kadm.NewClient(c.Client)
	committed, err := admin.GroupOffsets(ctx, client, g)
	if err != nil {
		return false, err
	}
	newOffsets := kadm.Offsets{}
	readsTruncatedLog := false
	committed.Each(func(o kadm.Offset) {
		end, truncated := ends[o.Topic][o.Partition]
		readsTruncatedLog = readsTruncatedLog || truncated
		isStartedQueue := g.IsQueue() && o.At >= 0
		if truncated && (o.At > end || isStartedQueue) {
			const noLeaderEpoch = -1
			newOffsets.AddOffset(o.Topic, o.Partition, min(o.At, end), noLeaderEpoch)
		}
	})
	switch {
	case !readsTruncatedLog:
		return false, nil
	case g.State != "Empty": // its members may have read beyond the committed offsets
		return false, errors.New("it has members, which may have read records that are to be discarded; stop them")
	case mode == checkOnly || len(newOffsets) == 0:
		return false, nil
	}
	failed, err := admin.SetGroupOffsets(ctx, client, g, newOffsets)
	if len(failed) > 0 {
		err = &failed[0]
	}
	return err == nil, err
}
