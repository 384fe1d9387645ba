package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// groupMemory is what earlier rounds have seen of a group.
type groupMemory struct {
	last        offsets           // see compare.Offset
	oldSettings map[string]string // those of the source when a queue last worked here; only their changes follow
}

// groupCopy is the work of one round for one group.
type groupCopy struct {
	mirrorstatus.Group
	*groupMemory
	cfg       *Config
	queue     bool
	otherType bool // the name belongs to a queue in only one of the clusters
	there     offsets
}

var errOtherType = errors.New("a group of another type has this name here; delete it, or leave it out with --groups")

func (g *groupCopy) run(ctx context.Context, mirror string, settings source.Settings, reports leaderReports) error {
	switch {
	case len(g.there) == 0:
		return nil
	case g.otherType:
		return errOtherType
	case g.queue:
		return g.copyQueue(ctx, mirror, settings, reports)
	}
	committed, err := g.cfg.Groups.FetchAllOffsets(nil, g.Name)
	if err != nil {
		return err
	}
	here := offsets{}
	for _, o := range committed {
		here[o.TopicPartition] = source.Offset{Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
	}
	return g.commit(ctx, g.changes(here, reports))
}

// changes returns the offsets to write. It remembers the others, and completes the group's report.
func (g *groupCopy) changes(here offsets, reports leaderReports) offsets {
	changes, behind := offsets{}, map[string]bool{}
	for tp, there := range g.there {
		if reports[tp].State != mirrorstatus.Following {
			behind[tp.Topic] = true
			continue
		}
		own, last := offsetOf(here, tp), offsetOf(g.last, tp)
		if g.queue && own.Offset <= reports[tp].Start { // a queue starts there if its topic was deleted and copied again
			last = compare.NoOffset
		}
		value, changed := compare.Offset(there, own, last, reports[tp].End)
		if value != there && reports[tp].End < reports[tp].SourceEnd {
			behind[tp.Topic] = true
		}
		// A queue also advances without workers, when its records expire.
		overtaken := g.queue && !g.MembersAtSource && last.Offset < value.Offset && value.Offset < own.Offset
		if changed && value.Offset >= 0 && !overtaken && !g.MembersHere {
			changes[tp] = value
			continue
		}
		g.last[tp] = value // a later round must not set the members here back
		g.Ahead = g.Ahead || own.Offset > max(there.Offset, 0)
	}
	for tp, own := range here {
		_, known := g.there[tp]
		g.Ahead = g.Ahead || !known && reports[tp].State == mirrorstatus.Following && own.Offset > reports[tp].Start
	}
	g.Behind = slices.Sorted(maps.Keys(behind))
	return changes
}

func offsetOf(all offsets, tp protocol.TopicPartition) source.Offset {
	if o, known := all[tp]; known {
		return o
	}
	return compare.NoOffset
}

func (g *groupCopy) commit(ctx context.Context, changes offsets) (err error) {
	if len(changes) == 0 {
		return nil
	}
	c := &group.Commit{Group: g.Name, Generation: group.NoGeneration}
	for tp, value := range changes {
		c.Offsets = append(c.Offsets, group.CommitOffset{Topic: tp.Topic, Partition: tp.Partition,
			Offset: value.Offset, LeaderEpoch: value.LeaderEpoch, Metadata: value.Metadata, CommitMS: group.NoTime, ExpireMS: group.NoExpiry})
	}
	done := make(chan struct{})
	g.cfg.Groups.CommitOffsets(c, func() { close(done) })
	if err := async.Wait(ctx, done); err != nil {
		return err
	}
	for _, o := range c.Offsets {
		if o.Err == nil || errors.Is(o.Err, kerr.UnknownMemberID) { // a member has just joined
			g.last[o.TopicPartition()] = changes[o.TopicPartition()]
		} else {
			err = fmt.Errorf("commit here: %w", o.Err)
		}
	}
	return err
}
