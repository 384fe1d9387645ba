package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// EntityPart is one name in an entity. For example, the entity users/alice/clients/app has two parts: the user alice, and the
// client id app.
type EntityPart struct {
	Type    EntityType
	Name    string // decoded; "" if Default
	Default bool   // the part stands for all names without their own configuration
}

// Parts returns the names in an entity. The error is about a name that cannot be decoded.
func (e ConfigEntity) Parts() ([]EntityPart, error) {
	kind := e.kind
	var parts []EntityPart
	// e.kind is the type of the first part. e.name is "alice", or "alice/clients/app", where "clients" is the type of "app".
	for i, node := range strings.Split(e.name, "/") {
		if i == 1 { // "clients" is no name, but the type of the next part
			kind = EntityType(node)
			continue
		}
		if node == DefaultEntityName {
			parts = append(parts, EntityPart{Type: kind, Default: true})
			continue
		}
		name, err := DecodeEntityName(node)
		if err != nil {
			return nil, fmt.Errorf("configuration entity %v: %w", e, err)
		}
		parts = append(parts, EntityPart{Type: kind, Name: name})
	}
	return parts, nil
}

// QuotaEntities lists the entities that can have quotas, if they have a node: users, pairs of a user and a client id,
// client ids, and IP addresses. Default entities are included.
func (s *Configs) QuotaEntities(ctx context.Context) ([]ConfigEntity, error) {
	all, err := s.Entities(ctx, UserEntities)
	if err != nil {
		return nil, err
	}
	pairs, err := s.userClients(ctx, all)
	if err != nil {
		return nil, err
	}
	all = append(all, pairs...)
	for _, kind := range []EntityType{ClientEntities, IPEntities} {
		entities, err := s.Entities(ctx, kind)
		if err != nil {
			return nil, err
		}
		all = append(all, entities...)
	}
	return all, nil
}

// userClients lists the pairs of one of these users and a client id. It sends all requests without waiting between them.
func (s *Configs) userClients(ctx context.Context, users []ConfigEntity) ([]ConfigEntity, error) {
	if len(users) == 0 {
		return nil, nil
	}
	ops := make([]session.Op, len(users))
	for i, user := range users {
		ops[i] = session.Children(user.clientsPath(), nil)
	}
	var pairs []ConfigEntity
	for i, r := range s.zk.Do(ctx, s.session, ops...) {
		if errors.Is(r.Err, session.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			return nil, fmt.Errorf("list the configured clients of %v: %w", users[i], r.Err)
		}
		for _, node := range r.Children {
			pairs = append(pairs, ConfigEntity{UserEntities, users[i].name + "/" + string(ClientEntities) + "/" + node})
		}
	}
	return pairs, nil
}

func (e ConfigEntity) clientsPath() string { return e.Path() + "/" + string(ClientEntities) }

// Prune deletes the node of a user, client id or address if it has neither a configuration nor
// children. After the last client id of a user, it prunes the user's node, too. As in Kafka, quotas and
// credentials that were removed leave no empty nodes.
func (s *Configs) Prune(ctx context.Context, entity ConfigEntity) error {
	// For example, this visits users/alice/clients/app, users/alice/clients and users/alice, until a node has to stay.
	for path := entity.Path(); path != EntityTypePath(entity.kind); path = parent(path) {
		r, exists, err := s.getOrWatch(ctx, path, nil)
		if err != nil {
			return fmt.Errorf("prune the configuration of %v: %w", entity, err)
		}
		if !exists {
			continue
		}
		if values, err := decodeConfig(r.Data); err != nil || len(values) > 0 { // the node has a configuration, or data that may be one
			return nil
		}
		_, err = s.doOne(ctx, session.Delete(path, r.Stat.Version))
		switch {
		case err == nil, errors.Is(err, session.ErrNoNode):
		case errors.Is(err, session.ErrNotEmpty), errors.Is(err, session.ErrBadVersion):
			return nil
		default:
			return fmt.Errorf("prune the configuration of %v: %w", entity, err)
		}
	}
	return nil
}
