package mirrors

import (
	"context"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file truncates mirrored logs at their forks. The topics can then follow the source again.
//
//  1. BeginTruncation puts the topics into the state Discarding, in which the brokers truncate the logs.
//  2. FinishTruncation waits until each leader reports its partition as Discarded, and sets the topics to Following again.

// BeginTruncation stores the forks in the topics' settings, which makes the leaders truncate their logs. It first lowers the
// consumer groups' committed offsets to the forks, so that none points beyond a truncated log. That cannot wait for
// FinishTruncation, because a fail-over from the source to this cluster could come in between.
func (f *Follow) BeginTruncation(ctx context.Context, forks []Fork) error {
	newEnds := logEnds{}
	for _, fork := range forks {
		newEnds.add(fork.Topic, fork.Partition, fork.Offset)
	}
	// A group with members cannot be rewound. Check all groups for that before any is changed.
	if err := f.rewindGroups(ctx, newEnds, checkOnly); err != nil {
		return err
	}
	if err := f.rewindGroups(ctx, newEnds, lowerOffsets); err != nil {
		return err
	}
	for topic, offsets := range newEnds {
		err := Poll(ctx, After(f.Patience), func() error {
			return alterTopics(ctx, f.Client, []string{topic},
				toState(mirrorconfig.Discarding), setting(mirrorconfig.TopicForks, mirrorconfig.FormatForks(offsets)))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// FinishTruncation waits for the truncation of the given topics that are in the state Discarding. A group may have committed
// offsets since BeginTruncation, so FinishTruncation lowers the offsets again. Only then does it let the topics follow. In the other
// order, the mirror could refill the log past a group's old offset, and the group would skip the new records below that offset.
func (f *Follow) FinishTruncation(ctx context.Context, topics []string) error {
	m, err := f.awaitTruncation(ctx, topics, mirrorconfig.Discarding)
	if err != nil {
		return err
	}
	ends := logEnds{}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.HasFork {
				ends.add(t.Name, p.Partition, p.End) // the end of the truncated log
			}
		}
	}
	if err := f.rewindGroups(ctx, ends, lowerOffsets); err != nil {
		return err
	}
	return f.resumeFrom(ctx, mirrorconfig.Discarding, m.Names()) // all topics of m
}

// awaitTruncation waits until all replicas of the topics have truncated their logs, and returns the description of the topics. It
// leaves out topics that are not in the given state. Like resumeFrom, it serves all commands that truncate, including Drill.
func (c *Command) awaitTruncation(ctx context.Context, topics []string, state mirrorconfig.State) (*Mirror, error) {
	m, err := c.await(ctx, topics, func(t Topic) Obstacles {
		if t.State != state {
			return nil
		}
		return t.partitionsNotIn(mirrorstatus.Discarded)
	})
	if err != nil {
		return nil, err
	}
	return m.keepOnly(m.Names(state)), nil
}

// resumeFrom lets the truncated topics follow again, and clears their stored forks. It changes only topics that are still in the
// given state or already follow. It thus skips a topic that a fail-over has put into another state meanwhile.
func (c *Command) resumeFrom(ctx context.Context, state mirrorconfig.State, topics []string) error {
	return Poll(ctx, After(c.Patience), func() error {
		now, err := Find(ctx, c.Client, c.Mirror)
		if err != nil {
			return err
		}
		return alterTopics(ctx, c.Client, now.keepOnly(topics).Names(state, mirrorconfig.Following),
			toState(mirrorconfig.Following), deletionOf(mirrorconfig.TopicForks))
	})
}
