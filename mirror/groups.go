package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// parallelCommits is how many groups wait for their commits at a time.
const parallelCommits = 64

type offsets = map[protocol.TopicPartition]source.Offset

// groupFollower copies the offsets of the groups that this broker coordinates. So the brokers' user needs no right to them.
type groupFollower struct {
	cfg    *Config
	client *source.Client
	last   map[string]offsets // see compare.Offset
}

// follow does one round.
func (f *groupFollower) follow(ctx context.Context, m *mirrorconfig.Mirror, r *mirrorstatus.Round) error {
	listed, listErr := f.client.Groups(ctx)
	listed = slices.DeleteFunc(listed, func(g source.Group) bool { return !m.Groups.Matches(g.Name) })
	r.GroupsListed = len(listed)
	if _, exists := f.cfg.View.Snapshot().Topic(protocol.ConsumerOffsetsTopic); !exists && len(listed) > 0 {
		return f.createOffsetsTopic(ctx)
	}
	groups := f.coordinated(listed)
	r.GroupsChecked = len(groups)
	var names []string
	for _, g := range groups {
		if !g.Queue {
			names = append(names, g.Name)
		}
	}
	there := f.client.Offsets(ctx, names)
	following, err := f.following(ctx, m.Name, there)
	if err != nil {
		return err
	}
	reports := f.cfg.askLeaders(ctx, slices.Collect(maps.Keys(following)))
	last := make(map[string]offsets, len(groups))
	if listErr != nil {
		maps.Copy(last, f.last)
	}
	var commits errgroup.Group
	commits.SetLimit(parallelCommits)
	r.Groups = make([]mirrorstatus.Group, 0, len(groups)) // it must not move while commits write to it
	for _, g := range groups {
		theirs := there[g.Name]
		maps.DeleteFunc(theirs.Offsets, func(tp protocol.TopicPartition, _ source.Offset) bool { return !following[tp.Topic] })
		if g.Error = errorText(theirs.Err); len(theirs.Offsets) == 0 && g.Error == "" && !g.Queue {
			continue
		}
		seen := offsets{}
		maps.Copy(seen, f.last[g.Name])
		last[g.Name], r.Groups = seen, append(r.Groups, g)
		result := &r.Groups[len(r.Groups)-1]
		commits.Go(func() error {
			result.Error = cmp.Or(result.Error, errorText(f.copyOffsets(ctx, result, theirs.Offsets, seen, reports)))
			return nil
		})
	}
	f.last = last
	return cmp.Or(commits.Wait(), listErr)
}

func (f *groupFollower) createOffsetsTopic(ctx context.Context) error {
	err := f.cfg.Topics.AutoCreate(ctx, protocol.ConsumerOffsetsTopic)
	if err == nil || errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, topics.ErrBeingCreated) {
		return nil
	}
	return fmt.Errorf("create %s: %w", protocol.ConsumerOffsetsTopic, err)
}

// coordinated returns the groups that this broker can serve now.
func (f *groupFollower) coordinated(listed []source.Group) (groups []mirrorstatus.Group) {
	own, _ := f.cfg.Groups.List() // FetchOffsets fails for those that it lacks
	hasMembers := map[string]bool{}
	for _, g := range own {
		hasMembers[g.Group] = g.State != group.Empty && g.State != group.Dead
	}
	for _, g := range listed {
		if _, err := f.cfg.Groups.FetchOffsets(nil, g.Name, nil); err == nil {
			groups = append(groups, mirrorstatus.Group{Name: g.Name, Queue: g.Queue, MembersAtSource: g.HasMembers, MembersHere: hasMembers[g.Name]})
		}
	}
	return groups
}

// following returns the topics of the groups that follow this mirror. Another mirror may have a topic of the same name.
func (f *groupFollower) following(ctx context.Context, mirror string, groups map[string]source.GroupOffsets) (map[string]bool, error) {
	read, view := map[string]bool{}, f.cfg.View.Snapshot()
	for _, g := range groups {
		for tp := range g.Offsets {
			if _, exists := view.Topic(tp.Topic); exists {
				read[tp.Topic] = true
			}
		}
	}
	return f.cfg.inState(ctx, slices.Collect(maps.Keys(read)), mirror, mirrorconfig.Following)
}

// copyOffsets commits what has changed for one group. It updates last and g.
func (f *groupFollower) copyOffsets(ctx context.Context, g *mirrorstatus.Group, there, last offsets, reports leaderReports) error {
	here, err := f.cfg.Groups.FetchOffsets(nil, g.Name, slices.Collect(maps.Keys(there)))
	if err != nil {
		return err
	}
	commit, behind := &group.Commit{Group: g.Name, Generation: group.NoGeneration}, map[string]bool{}
	for _, own := range here {
		tp := own.TopicPartition
		if reports[tp].State != mirrorstatus.Following {
			behind[tp.Topic] = true
			continue
		}
		previous, known := last[tp]
		if !known {
			previous = compare.NoOffset
		}
		value, changed := compare.Offset(there[tp], source.Offset{Offset: own.Offset, LeaderEpoch: own.LeaderEpoch, Metadata: own.Metadata}, previous, reports[tp].End)
		if value != there[tp] && reports[tp].End < reports[tp].SourceEnd {
			behind[tp.Topic] = true
		}
		if !changed || g.MembersHere { // a later round must not set those members back
			last[tp], g.Ahead = value, g.Ahead || own.Offset > there[tp].Offset
			continue
		}
		commit.Offsets = append(commit.Offsets, group.CommitOffset{Topic: tp.Topic, Partition: tp.Partition,
			Offset: value.Offset, LeaderEpoch: value.LeaderEpoch, Metadata: value.Metadata, CommitMS: group.NoTime, ExpireMS: group.NoExpiry})
	}
	g.Behind = slices.Sorted(maps.Keys(behind))
	return f.commit(ctx, commit, last)
}

func (f *groupFollower) commit(ctx context.Context, c *group.Commit, last offsets) (err error) {
	if len(c.Offsets) == 0 {
		return nil
	}
	done := make(chan struct{})
	f.cfg.Groups.CommitOffsets(c, func() { close(done) })
	if err := async.Wait(ctx, done); err != nil {
		return err
	}
	for _, o := range c.Offsets {
		if o.Err == nil || errors.Is(o.Err, kerr.UnknownMemberID) { // a member has just joined
			last[o.TopicPartition()] = source.Offset{Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
		} else {
			err = fmt.Errorf("commit here: %w", o.Err)
		}
	}
	return err
}
