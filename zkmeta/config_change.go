package zkmeta

import (
	"context"
	"fmt"
)

// ConfigChangesPath is the parent of the notifications of changed configurations. Create only sequential nodes below it:
// a child whose name does not end in a number keeps all Kafka brokers from reading later notifications.
const ConfigChangesPath = "/config/changes"

// ConfigChanges says where these notifications are, and how their names begin.
var ConfigChanges = ChangesNode{Path: ConfigChangesPath, Prefix: "config_change_"}

// Notify tells all brokers to read the configuration of an entity, such as a topic or a user, again.
func (s *Configs) Notify(ctx context.Context, entity ConfigEntity) error {
	data, err := EncodeConfigChange(entity)
	if err == nil {
		err = s.notify(ctx, ConfigChanges, data)
	}
	if err != nil {
		return fmt.Errorf("notify the brokers of the configuration of %v: %w", entity, err)
	}
	return nil
}

// ChangedConfigs returns the entities that notifications of ConfigChanges name, in their order and
// without duplicates. malformed has an error for each notification that cannot be read: it may be
// about any entity.
func ChangedConfigs(notifications []Notification) (changed []ConfigEntity, malformed []error) {
	known := make(map[ConfigEntity]bool, len(notifications))
	for _, n := range notifications {
		e, err := DecodeConfigChange(n.Data)
		if err != nil {
			malformed = append(malformed, fmt.Errorf("notification %s: %w", n.Name, err))
		} else if !known[e] {
			known[e] = true
			changed = append(changed, e)
		}
	}
	return changed, malformed
}

// EncodeConfigChange returns the data of a notification. It contains only the entity's
// name; brokers read the new configuration from the entity's node.
func EncodeConfigChange(entity ConfigEntity) ([]byte, error) {
	if entity == (ConfigEntity{}) {
		return nil, fmt.Errorf("config change: no entity")
	}
	return encodeJSON(struct {
		Version int    `json:"version"`
		Entity  string `json:"entity_path"`
	}{Version: 2, Entity: entity.String()})
}

// DecodeConfigChange reads a notification of version 2 or 1. Version 1 supports only topics
// and clients. The error is a *MalformedError; the caller skips such a notification.
func DecodeConfigChange(data []byte) (ConfigEntity, error) {
	return decode(ConfigChangesPath+"/"+ConfigChanges.Prefix, data, func(r reader) ConfigEntity {
		var path string
		const lowest, highest = 1, 2
		if r.version(lowest, highest) == 1 {
			kind := field[string](r, "entity_type")
			if kind != string(TopicEntities) && kind != string(ClientEntities) {
				r.failf("entity_type %q in a notification of version 1", kind)
			}
			path = kind + "/" + field[string](r, "entity_name")
		} else {
			path = field[string](r, "entity_path")
		}
		entity, err := ParseConfigEntity(path)
		r.fail(err)
		return entity
	})
}
