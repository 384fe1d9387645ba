package imageenv

import (
	"slices"
	"strings"
)

// This file adds the defaults that the replaced image would have.

// AddDefaults sets the listeners and the broker id, if the operator has not. dirs are the log directories.
// kraft says that the settings were for KRaft, which has no generated ids.
func (c *Container) AddDefaults(dirs []string, kraft bool) {
	// Without an external ZooKeeper, the broker runs its embedded one.
	external := !slices.Contains([]string{"", "embedded"}, c.Properties.value("zookeeper.connect"))
	if !c.Properties.has("listeners") && !c.Properties.has("advertised.listeners") {
		c.Properties["listeners"] = "PLAINTEXT://:9092"
		// Advertise localhost, as Apache's image does, so that clients on the container's host reach the broker. The exception is
		// Bitnami's image with an external ZooKeeper. There advertised.listeners stays unset, so the container's name is advertised.
		advertisesContainerName := c.replacesBitnami && external
		if !advertisesContainerName {
			c.Properties["advertised.listeners"] = "PLAINTEXT://localhost:9092"
		}
	}
	const generation = "broker.id.generation.enable"
	generationIsOff := strings.EqualFold(c.Properties.value(generation), "false")
	prefersFixedID := kraft || !external // a new broker then gets the id 1, and not one that ZooKeeper generates
	switch {
	case c.Properties.has("broker.id") || c.Properties.has("node.id"):
		// KRaft allows any id, but with ZooKeeper the ids above 1000 are reserved for generated ones. Turn the generation off, so that
		// an id from KRaft stays valid. The id -1 asks for a generated id, so it needs the generation.
		if kraft && c.Properties.value("broker.id") != "-1" && !c.Properties.has(generation) {
			c.Properties[generation] = "false"
		}
	case generationIsOff:
		c.Properties["broker.id"] = "1"
	case prefersFixedID && !slices.ContainsFunc(dirs, hasMeta): // no directory has a meta.properties, so this is the first start
		c.Properties["broker.id"] = "1"
	default:
		c.Properties["broker.id"] = "-1" // the id in the log directories, or a new one from ZooKeeper
	}
}

// DefaultsToSingleBroker reports whether the replaced image gives the internal topics one replica by default.
func (c *Container) DefaultsToSingleBroker() bool { return c.sampleDefaults }
