package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file parses the properties of Kafka's two plugins for tiered storage, which this broker has built in: the remote storage manager
// ("rsm") and the remote log metadata manager ("rlmm"). The name of such a property is a configurable prefix and a key, such as
// "rsm.config." and "chunk.size".

// plugin describes the properties of one of the two plugins.
type plugin struct {
	prefix        string
	table         table    // the keys that this broker obeys
	withoutEffect []string // the beginnings of the keys that this broker knows, but ignores
}

func storagePlugin(v values) plugin {
	return plugin{prefix: v.string(storagePrefixProperty), table: rsmTable, withoutEffect: rsmWithoutEffect}
}

func metadataPlugin(v values) plugin {
	return plugin{prefix: v.string(metadataPrefixProperty), table: rlmmTable, withoutEffect: rlmmWithoutEffect}
}

func plugins(v values) []plugin { return []plugin{storagePlugin(v), metadataPlugin(v)} }

// pluginValues has a plugin's values by their keys.
type pluginValues struct {
	values
	prefix string
}

// parse takes the plugin's values from the broker's properties.
func (p plugin) parse(given map[string]string) (pluginValues, error) {
	byKey := values{}
	for name, value := range given {
		if key, ok := strings.CutPrefix(name, p.prefix); ok {
			byKey[key] = trim(value)
		}
	}
	normalized, invalid := p.table.parseAll(byKey)
	if invalid != nil {
		// The error shows the value. It is no secret: a secret property accepts any value, and so never gets here.
		return pluginValues{}, wrongValue(p.prefix+invalid.name, byKey[invalid.name], p.table.byName[invalid.name].accepts())
	}
	maps.Copy(byKey, normalized) // the keys that are not in the table keep their given values
	return pluginValues{byKey, p.prefix}, nil
}

func (pv pluginValues) has(key string) bool {
	_, ok := pv.values[key]
	return ok
}

// requireFor returns an error if one of the keys has no value. The error says that the key neededBy needs it.
func (pv pluginValues) requireFor(neededBy string, keys ...string) error {
	for _, key := range keys {
		if pv.string(key) == "" {
			return fmt.Errorf("%s: it is missing or empty, and %s needs it", pv.prefix+key, pv.prefix+neededBy)
		}
	}
	return nil
}

// pluginStatus says whether the broker obeys (effective) or ignores (noEffect) a property of one of the plugins, while tiered
// storage is on. known is false for any other name.
func pluginStatus(name string, v values) (s status, known bool) {
	// The properties for the files of encryption keys are in no table, because their names contain the id of a key pair.
	if key, ok := strings.CutPrefix(name, v.string(storagePrefixProperty)); ok && isKeyFile(key) {
		return effective, true
	}
	for _, p := range plugins(v) {
		key, ok := strings.CutPrefix(name, p.prefix)
		if !ok {
			continue
		}
		switch {
		case p.table.byName[key] != nil:
			return effective, true
		case slices.ContainsFunc(p.withoutEffect, func(start string) bool { return strings.HasPrefix(key, start) }):
			return noEffect, true
		}
	}
	return noEffect, false
}

// changesStaticPluginProperty reports whether a dynamic value must be refused, because the plugins take their properties only from
// server.properties (l.static). It is true for a plugin's property that the broker obeys, and for one that checkCriticalProperty
// refuses. A value that only repeats the file's value is allowed.
func (l *layers) changesStaticPluginProperty(name, value string) bool {
	if l.current.Remote == nil { // tiered storage is off
		return false
	}
	if static, given := l.static[name]; given && trim(static) == trim(value) {
		return false
	}
	s, _ := pluginStatus(name, l.values)
	return s == effective || checkCriticalProperty(name, value, l.values) != nil
}
