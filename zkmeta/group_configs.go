package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// GroupEntities is the entity type for the settings of consumer groups and share groups. Kafka 3.9 neither reads nor removes these
// znodes, but it logs an error for a change notification that names one. Unlike other settings, they are therefore changed without
// a notification, and brokers watch the znodes themselves.
const GroupEntities EntityType = "groups"

// GroupConfig returns the entity of a group's settings.
func GroupConfig(group string) ConfigEntity {
	if group == "." || group == ".." { // no znode can have these names, so the dots are percent-encoded
		return ConfigEntity{GroupEntities, strings.Repeat("%2E", len(group))}
	}
	return ConfigEntity{GroupEntities, EncodeEntityName(group)}
}

// GroupOfPath returns the group whose settings are at a path. It returns false for other paths, and for
// a node whose name is encoded differently than GroupConfig would encode it.
func GroupOfPath(path string) (string, bool) {
	node, below := strings.CutPrefix(path, EntityTypePath(GroupEntities)+"/")
	group, err := DecodeEntityName(node)
	return group, below && err == nil && GroupConfig(group).name == node
}

// Groups lists the groups that have a node with settings, sorted. w fires when that list changes. It may be nil.
func (s *Configs) Groups(ctx context.Context, w *session.Watch) ([]string, error) {
	path := EntityTypePath(GroupEntities)
	for {
		// The parent does not exist until the first group gets settings. Until then the list is empty, and w waits for the parent.
		_, exists, err := s.getOrWatch(ctx, path, w)
		var r session.Result
		if err == nil && exists {
			r, err = s.doOne(ctx, session.Children(path, w))
		}
		if errors.Is(err, session.ErrNoNode) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list the groups with settings: %w", err)
		}
		var groups []string
		for _, node := range r.Children {
			if group, ok := GroupOfPath(path + "/" + node); ok {
				groups = append(groups, group)
			}
		}
		slices.Sort(groups)
		return groups, nil
	}
}

// GroupSettings reads the settings of groups, in their order. w fires when one of the nodes that exist changes. It may be nil.
func (s *Configs) GroupSettings(ctx context.Context, groups []string, w *session.Watch) ([]ConfigEntry, error) {
	entities := make([]ConfigEntity, len(groups))
	for i, group := range groups {
		entities[i] = GroupConfig(group)
	}
	return s.getEntries(ctx, entities, w)
}

// RemoveIfEmpty deletes the node of an entity if it has no values. It is no error if the node is deleted or changed meanwhile.
func (s *Configs) RemoveIfEmpty(ctx context.Context, entity ConfigEntity) error {
	err := s.deleteIfEmpty(ctx, entity.Path())
	if err != nil && !errors.Is(err, session.ErrNoNode) && !errors.Is(err, session.ErrBadVersion) {
		return fmt.Errorf("remove the empty configuration of %v: %w", entity, err)
	}
	return nil
}

func (s *Configs) deleteIfEmpty(ctx context.Context, path string) error {
	r, exists, err := s.getOrWatch(ctx, path, nil)
	if err != nil || !exists {
		return err
	}
	if values, err := decodeConfig(r.Data); err != nil || len(values) > 0 {
		return nil // a node that cannot be decoded is kept too
	}
	_, err = s.doOne(ctx, session.Delete(path, r.Stat.Version))
	return err
}
