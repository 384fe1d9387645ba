package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// parallelCommits is how many groups wait for their commits at a time.
const parallelCommits = 64

type offsets = map[protocol.TopicPartition]source.Offset

// groupSync copies the groups and queues that this broker coordinates. So the brokers' user needs no right to them.
type groupSync struct {
	cfg    *Config
	client *source.Client
	memory map[string]*groupMemory
}

// follow does one round.
func (f *groupSync) follow(ctx context.Context, m *mirrorconfig.Mirror, r *mirrorstatus.Round) error {
	listed, listErr := f.client.Groups(ctx)
	listed = slices.DeleteFunc(listed, func(g source.Group) bool { return !m.Groups.Matches(g.Name) })
	r.GroupsListed = len(listed)
	if _, exists := f.cfg.View.Snapshot().Topic(protocol.ConsumerOffsetsTopic); !exists && len(listed) > 0 {
		if err := f.cfg.CreateInternalTopic(ctx, protocol.ConsumerOffsetsTopic); err != nil {
			return fmt.Errorf("create %s: %w", protocol.ConsumerOffsetsTopic, err)
		}
		return nil
	}
	groups := f.coordinated(listed)
	r.GroupsChecked = len(groups)
	consumers, queues := namesOf(groups)
	there, settings := f.client.Offsets(ctx, consumers, queues), f.client.QueueSettings(ctx, queues)
	following, promoted, err := f.topicsOf(ctx, m.Name, there)
	if err != nil {
		return err
	}
	reports := f.cfg.askLeaders(ctx, slices.Collect(maps.Keys(following)))
	if listErr == nil {
		clear(f.memory)
	}
	var commits errgroup.Group
	commits.SetLimit(parallelCommits)
	r.Groups = make([]mirrorstatus.Group, 0, len(groups)) // it must not move while commits write to it
	for _, g := range groups {
		g.there, g.Error = there[g.Name].Offsets, errorText(there[g.Name].Err)
		for tp := range g.there {
			if promoted[tp.Topic] {
				g.last[tp], f.memory[g.Name] = compare.Outdated, g.groupMemory
			}
		}
		maps.DeleteFunc(g.there, func(tp protocol.TopicPartition, _ source.Offset) bool { return !following[tp.Topic] })
		if len(g.there) == 0 && g.Error == "" {
			continue
		}
		f.memory[g.Name], r.Groups = g.groupMemory, append(r.Groups, g.Group)
		result := &r.Groups[len(r.Groups)-1]
		commits.Go(func() error {
			g.Error = cmp.Or(g.Error, errorText(g.run(ctx, m.Name, settings[g.Name], reports)))
			*result = g.Group
			return nil
		})
	}
	return cmp.Or(commits.Wait(), listErr)
}

func namesOf(groups []*groupCopy) (consumers, queues []string) {
	for _, g := range groups {
		if g.queue {
			queues = append(queues, g.Name)
		} else {
			consumers = append(consumers, g.Name)
		}
	}
	return consumers, queues
}

// coordinated returns the groups that this broker can serve now.
func (f *groupSync) coordinated(listed []source.Group) (groups []*groupCopy) {
	all, _ := f.cfg.Groups.List() // FetchOffsets fails for those that it lacks
	here := map[string]group.ListedGroup{}
	for _, g := range all {
		here[g.Group] = g
	}
	for _, g := range listed {
		if _, err := f.cfg.Groups.FetchOffsets(nil, g.Name, nil); err != nil {
			continue
		}
		own, exists := here[g.Name]
		groups = append(groups, &groupCopy{
			Group:       mirrorstatus.Group{Name: g.Name, MembersAtSource: g.HasMembers, MembersHere: exists && own.State != group.Empty && own.State != group.Dead},
			groupMemory: cmp.Or(f.memory[g.Name], &groupMemory{last: offsets{}}),
			cfg:         f.cfg, queue: g.Queue, otherType: exists && g.Queue != (own.ProtocolType == "share"),
		})
	}
	return groups
}

// topicsOf returns the topics of the groups that follow this mirror, and those that it has promoted. Another mirror may have
// a topic of the same name.
func (f *groupSync) topicsOf(ctx context.Context, mirror string, groups map[string]source.GroupOffsets) (following, promoted map[string]bool, _ error) {
	read, view := map[string]bool{}, f.cfg.View.Snapshot()
	for _, g := range groups {
		for tp := range g.Offsets {
			if _, exists := view.Topic(tp.Topic); exists {
				read[tp.Topic] = true
			}
		}
	}
	byState, err := f.cfg.byState(ctx, slices.Collect(maps.Keys(read)), mirror)
	return byState[mirrorconfig.Following], byState[mirrorconfig.Promoted], err
}
