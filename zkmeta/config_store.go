package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Configs reads and writes the dynamic configurations of topics, brokers, users, clients, addresses and groups.
// Each such entity has its configuration in one node of ZooKeeper.
type Configs struct {
	tree
	offline bool // write even without a controller; see Offline
}

// Offline returns Configs that also write while the cluster has no controller. Commands use them
// before the first broker starts.
func (s *Configs) Offline() *Configs { return &Configs{tree: s.tree, offline: true} }

// Changes returns a reader of the notifications of changed configurations.
func (s *Configs) Changes() *Changes { return s.changes(ConfigChanges) }

// Get reads the configuration of one entity. It is empty if the entity has no node.
func (s *Configs) Get(ctx context.Context, entity ConfigEntity) (map[string]string, error) {
	configs, err := s.GetAll(ctx, []ConfigEntity{entity})
	if err != nil {
		return nil, err
	}
	return configs[0].Values, configs[0].Err
}

// Sync makes later reads see all earlier changes, even those that were made through another ZooKeeper server.
func (s *Configs) Sync(ctx context.Context) error {
	_, err := s.doOne(ctx, session.Sync("/"))
	return err
}

// LastChange returns the zxid of the last change of a configuration, or 0 if the entity has none. Like Sync, it makes later reads see
// all earlier changes.
func (s *Configs) LastChange(ctx context.Context, entity ConfigEntity) (zxid int64, err error) {
	results := s.zk.Do(ctx, s.session, session.Sync("/"), session.Exists(entity.Path(), nil))
	synced, found := results[0], results[1]
	switch {
	case synced.Err != nil:
		return 0, synced.Err
	case errors.Is(found.Err, session.ErrNoNode):
		return 0, nil
	}
	return found.Stat.Mzxid, found.Err
}

// ConfigEntry is the configuration of one entity.
type ConfigEntry struct {
	Entity ConfigEntity
	Values map[string]string // empty, not nil, if the entity has none
	// Err is a *MalformedError if the node cannot be read; Values is nil then.
	Err error
}

// GetAll reads the configurations of many entities, pipelined. Results are in the order of
// entities.
func (s *Configs) GetAll(ctx context.Context, entities []ConfigEntity) ([]ConfigEntry, error) {
	return s.getEntries(ctx, entities, nil)
}

// getEntries is GetAll with a watch on the nodes. w may be nil.
func (s *Configs) getEntries(ctx context.Context, entities []ConfigEntity, w *session.Watch) ([]ConfigEntry, error) {
	paths := make([]string, len(entities))
	for i, e := range entities {
		paths[i] = e.Path()
	}
	entries := make([]ConfigEntry, len(entities))
	for i, r := range s.getAll(ctx, paths, w) {
		entries[i].Entity = entities[i]
		switch {
		case errors.Is(r.Err, session.ErrNoNode):
			entries[i].Values = map[string]string{}
		case r.Err != nil:
			return nil, fmt.Errorf("read the configuration of %v: %w", entities[i], r.Err)
		default:
			entries[i].Values, entries[i].Err = DecodeConfig(entities[i], r.Data)
		}
	}
	return entries, nil
}

// Entities lists the entities of a type that have a node, sorted. Users are listed
// without their clients.
func (s *Configs) Entities(ctx context.Context, kind EntityType) ([]ConfigEntity, error) {
	names, err := s.children(ctx, EntityTypePath(kind), nil)
	if err != nil {
		return nil, fmt.Errorf("list the configured %s: %w", kind, err)
	}
	slices.Sort(names)
	entities := make([]ConfigEntity, len(names))
	for i, name := range names {
		entities[i] = ConfigEntity{kind, name}
	}
	return entities, nil
}

// Set replaces the configuration of an entity. The last writer wins. It returns
// ErrNoController while no broker is the controller. Kafka rejects the change then too,
// because a KRaft quorum might be taking over and would miss the change. Set does not notify
// the brokers; see Notify.
func (s *Configs) Set(ctx context.Context, entity ConfigEntity, values map[string]string) error {
	data, err := EncodeConfig(values)
	if err != nil {
		return fmt.Errorf("write the configuration of %v: %w", entity, err)
	}
	for {
		err := s.write(ctx, entity, data, session.AnyVersion)
		if errors.Is(err, session.ErrNoNode) {
			err = s.createRecursive(ctx, entity.Path(), data)
			if errors.Is(err, session.ErrNodeExists) {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("write the configuration of %v: %w", entity, err)
		}
		return nil
	}
}

// Update changes the configuration of an entity: edit gets the stored values and
// changes them in place. As in Kafka, the node is written even if edit changes nothing, so
// its version increases. If another client writes at the same time, Update starts
// again, so edit may be called more than once. If edit returns an error, Update
// returns it and writes nothing. See [Configs.Set] for ErrNoController.
func (s *Configs) Update(ctx context.Context, entity ConfigEntity, edit func(map[string]string) error) error {
	update := ConfigUpdate{Entity: entity}
	err := s.update(ctx, &update, edit)
	update.IsStored = err == nil
	if observe, ok := ctx.Value(configObserverKey{}).(func(ConfigUpdate)); ok {
		observe(update)
	}
	return err
}

// ConfigUpdate is what a call of [Configs.Update] has done.
type ConfigUpdate struct {
	Entity   ConfigEntity
	Before   map[string]string // the values that the write has replaced, or would have; nil if they could not be read
	After    map[string]string // the values of the write; nil if none was tried
	IsStored bool              // ZooKeeper has confirmed the write
}

type configObserverKey struct{}

// ObserveConfigUpdates returns a context with which each call of [Configs.Update] ends with a call of observe.
func ObserveConfigUpdates(ctx context.Context, observe func(ConfigUpdate)) context.Context {
	return context.WithValue(ctx, configObserverKey{}, observe)
}

func (s *Configs) update(ctx context.Context, u *ConfigUpdate, edit func(map[string]string) error) error {
	entity := u.Entity
	for isRetry := false; ; isRetry = true {
		r, exists, err := s.getOrWatch(ctx, entity.Path(), nil)
		if err != nil {
			return fmt.Errorf("read the configuration of %v: %w", entity, err)
		}
		values, err := DecodeConfig(entity, r.Data)
		if err != nil {
			return err
		}
		before := maps.Clone(values)
		if err := edit(values); err != nil {
			u.Before = before
			u.After = nil
			return err
		}
		if isRetry && exists && maps.Equal(before, values) {
			// The node has the change already, for example because only the response to the earlier write was lost.
			// So u keeps the values of that write.
			return nil
		}
		u.Before = before
		u.After = values
		data, err := EncodeConfig(values)
		if err != nil {
			return fmt.Errorf("write the configuration of %v: %w", entity, err)
		}
		if exists {
			err = s.write(ctx, entity, data, r.Stat.Version)
		} else {
			err = s.create(ctx, entity, data)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, session.ErrBadVersion), errors.Is(err, session.ErrNoNode), errors.Is(err, session.ErrNodeExists):
			// Another client wrote, or our own write succeeded and its response was lost. Read
			// again. In the second case, the next call of edit changes nothing.
		default:
			return fmt.Errorf("write the configuration of %v: %w", entity, err)
		}
	}
}

// create creates the node of an entity. It first checks that the cluster has a controller; see [Configs.Set].
func (s *Configs) create(ctx context.Context, entity ConfigEntity, data []byte) error {
	if _, err := s.controllerZkVersion(ctx, s.offline); err != nil {
		return err
	}
	return s.createRecursive(ctx, entity.Path(), data)
}

// write overwrites the data of an existing node, provided that the controller does
// not change in the meantime.
func (s *Configs) write(ctx context.Context, entity ConfigEntity, data []byte, version int32) error {
	for {
		controllerVersion, err := s.controllerZkVersion(ctx, s.offline)
		if err != nil {
			return err
		}
		if controllerVersion == noController {
			_, err = s.doOne(ctx, session.Set(entity.Path(), data, version))
			return err
		}
		r, err := s.doOne(ctx, session.Multi(
			session.Check(ControllerPath, controllerVersion),
			session.Set(entity.Path(), data, version),
		))
		if err == nil {
			return nil
		}
		if len(r.Multi) != 2 { // the request itself has failed, so there are no results of Check and Set
			return err
		}
		if check := r.Multi[0].Err; errors.Is(check, session.ErrNoNode) || errors.Is(check, session.ErrBadVersion) { // the controller has changed
			continue
		}
		return r.Multi[1].Err
	}
}

// noController stands in for the version of the node /controller while that node does not exist.
const noController = -1

// controllerZkVersion returns the version of /controller. If that node is missing, the error is ErrNoController, unless the
// parameter optional is true: then the version is noController, without an error.
func (z tree) controllerZkVersion(ctx context.Context, optional bool) (zkVersion int32, err error) {
	r, ok, err := z.getOrWatch(ctx, ControllerPath, nil)
	if err != nil {
		return 0, err
	}
	if !ok && optional {
		return noController, nil
	}
	if !ok {
		return 0, ErrNoController
	}
	reg, err := DecodeController(r.Data)
	if err != nil {
		return 0, err
	}
	if reg.ByKRaft() {
		return 0, fmt.Errorf("a KRaft controller has taken over: %w", ErrNoController)
	}
	return r.Stat.Version, nil
}
