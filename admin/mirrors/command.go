package mirrors

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Command has what the commands that change a mirror share. These are Switch, Follow and Drill.
type Command struct {
	Client   *kgo.Client
	Mirror   string
	Patience time.Duration // how long a step may make no progress
	Waiting  func(error)   // is called with what a long step is waiting for; may be nil

	rewound []string // the groups whose offsets the command has lowered
}

func (c *Command) waitsFor(err error) {
	if err != nil && c.Waiting != nil {
		c.Waiting(err)
	}
}

// findWithRetries describes the mirror. It waits while the cluster has no controller.
func (c *Command) findWithRetries(ctx context.Context) (m *Mirror, err error) {
	err = Poll(ctx, After(c.Patience), func() (err error) {
		m, err = Find(ctx, c.Client, c.Mirror)
		return err
	})
	return m, err
}

// await waits until none of the topics has an obstacle, which is a reason to keep waiting. It gives up if the number of obstacles
// has not fallen for c.Patience. It returns the description of the mirror, with only these topics.
func (c *Command) await(ctx context.Context, topics []string, obstaclesOf func(Topic) Obstacles) (m *Mirror, err error) {
	err = pollWhileProgress(ctx, c.Patience, func() (err error) {
		m, err = Find(ctx, c.Client, c.Mirror)
		if err != nil {
			return err
		}
		m.keepOnly(topics)
		var waiting Obstacles
		for _, t := range m.Topics {
			waiting = append(waiting, obstaclesOf(t)...)
		}
		return waiting.Err()
	})
	return m, err
}

// keepMatching removes from m the topics that do not match the pattern, and returns m. A nil pattern matches all topics.
func (m *Mirror) keepMatching(pattern *mirrorconfig.Pattern) *Mirror {
	if pattern == nil {
		return m
	}
	return m.keep(pattern.Matches)
}

// keepOnly removes from m all topics but the given ones, and returns m.
func (m *Mirror) keepOnly(topics []string) *Mirror {
	wanted := map[string]bool{}
	for _, name := range topics {
		wanted[name] = true
	}
	return m.keep(func(name string) bool { return wanted[name] })
}

// keep removes the topics that are not wanted, and their problems, from m. It returns m itself.
func (m *Mirror) keep(wanted func(topic string) bool) *Mirror {
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool { return !wanted(t.Name) })
	m.Problems = slices.DeleteFunc(m.Problems, func(p mirrorstatus.Problem) bool { return !wanted(p.Topic) })
	m.selects = wanted
	return m
}
