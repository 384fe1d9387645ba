package dynconfig

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Limits of the settings of groups. Every broker keeps all of them in memory.
const (
	maxGroups     = 10_000
	maxGroupBytes = 1024 // the length of a group's name, which is part of a znode's path
)

// GroupConfigs reads and changes the settings of groups. A group need not exist to have settings.
type GroupConfigs struct {
	ZooKeeper *zkmeta.Client
	Limits    *groupconfig.Broker // the broker's defaults and bounds for these settings
	Watcher   *GroupWatcher       // caches the settings of all groups; Alter waits up to maxCatchUp until it has the change
}

// Groups lists the groups that have settings, sorted.
func (g *GroupConfigs) Groups(ctx context.Context) ([]string, error) {
	return g.ZooKeeper.Configs.Groups(ctx, nil)
}

// OwnSettings returns the values that are set for each group, in the given order. It reads ZooKeeper, so it also returns changes
// that another broker has just made. This broker applies such changes before the method returns. A client that sees a queue as
// paused can therefore rely on the pause being in effect here.
func (g *GroupConfigs) OwnSettings(ctx context.Context, groups []string) ([]zkmeta.ConfigEntry, error) {
	tooLong := func(group string) bool { return len(group) > maxGroupBytes } // such a group has no settings
	found, err := g.ZooKeeper.Configs.GroupSettings(ctx, slices.DeleteFunc(slices.Clone(groups), tooLong), nil)
	if err != nil {
		return nil, err
	}
	entries := make([]zkmeta.ConfigEntry, len(groups))
	var behind []string // the groups whose settings this broker has not applied yet
	nextFound := 0      // found has one entry for each name that is not too long, in the same order
	for i, group := range groups {
		if !tooLong(group) {
			entries[i] = found[nextFound]
			nextFound++
			if g.Watcher.lags(group, entries[i]) {
				behind = append(behind, group)
			}
		}
	}
	if len(behind) > 0 {
		if err := g.Watcher.catchUp(ctx, behind...); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// Alter replaces the settings of a group. rights authorizes the changes that send a share group's records to a dead letter topic.
// The error wraps kerr.InvalidConfig, kerr.InvalidRequest, kerr.PolicyViolation, an error that rights has returned, or
// kerr.NotController while the cluster has no controller.
func (g *GroupConfigs) Alter(ctx context.Context, group string, values []Op, rights DeadLetterRights, validateOnly bool) error {
	replace := func(own map[string]string) error {
		Replace(own, values)
		return nil
	}
	return g.update(ctx, group, replace, rights, validateOnly)
}

// IncrementalAlter makes single changes (KIP-339). Errors are those of Alter.
func (g *GroupConfigs) IncrementalAlter(ctx context.Context, group string, ops []Op, rights DeadLetterRights, validateOnly bool) error {
	emptyDefault := func(string) string { return "" } // appending to a list that is not set begins with an empty list
	groupProperties := properties{known: groupconfig.IsSetting, list: groupconfig.IsList, preset: emptyDefault}
	edit := func(own map[string]string) error { return apply(own, ops, groupProperties) }
	return g.update(ctx, group, edit, rights, validateOnly)
}

// update lets edit change the settings of a group, and validates the result. Unless validateOnly is set, it stores the result.
func (g *GroupConfigs) update(ctx context.Context, group string, edit func(own map[string]string) error,
	rights DeadLetterRights, validateOnly bool,
) error {
	if group == "" {
		return apierror.New(kerr.InvalidRequest, "Default group resources are not allowed.")
	}
	if len(group) > maxGroupBytes {
		return apierror.New(kerr.InvalidRequest, "The name of a group with settings can have at most %d bytes, and this one has %d.",
			maxGroupBytes, len(group))
	}
	empty := false
	editAndCheck := func(own map[string]string) error {
		before := maps.Clone(own)
		if err := edit(own); err != nil {
			return err
		}
		empty = len(own) == 0
		return g.checkChange(ctx, group, before, own, rights)
	}
	zk := g.ZooKeeper.Configs
	entity := zkmeta.GroupConfig(group)
	if err := Update(ctx, zk, entity, editAndCheck, validateOnly); err != nil {
		return err
	}
	if validateOnly {
		return nil
	}
	// Apply the change on this broker now, so that the client's next request finds it in effect.
	limited, cancel := context.WithTimeout(ctx, maxCatchUp)
	defer cancel()
	_ = g.Watcher.catchUp(limited, group) // after an error, the watch still brings the change
	if empty {
		return zk.RemoveIfEmpty(ctx, entity)
	}
	return nil
}
