package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/internal/imageenv"
)

// This file lets a container start with settings that were written for KRaft. With KRaft, the controllers keep the state of the
// cluster. Here, one of them runs a ZooKeeper for all brokers instead, at the address of its controller listener. Any other container
// that is only a controller runs a ZooKeeper too, but the brokers do not use it.

// The settings for KRaft that matter here.
const (
	processRoles    = "process.roles"
	controllerNames = "controller.listener.names"
	quorumVoters    = "controller.quorum.voters"
	quorumServers   = "controller.quorum.bootstrap.servers"
)

// forKRaft are all settings for KRaft. A name with a dot at the end means all with this prefix.
var forKRaft = []string{
	"cluster.id", "enable.kraft", "skip.kraft.storage.init", "initial.controllers", processRoles, controllerNames,
	"controller.quorum.", "kraft.", "metadata.log.", "metadata.max.idle.interval.ms", "metadata.max.retention.",
}

// isForKRaft reports whether forKRaft has a property.
func isForKRaft(name string) bool {
	return slices.ContainsFunc(forKRaft, func(entry string) bool {
		isPrefix := strings.HasSuffix(entry, ".")
		return name == entry || (isPrefix && strings.HasPrefix(name, entry))
	})
}

// kraftSettings rewrites a container's Properties in place so that they work with ZooKeeper. It uses two methods of
// Container: Source returns the name by which the operator has set a property, and Note adds a line for the log.
type kraftSettings struct {
	*imageenv.Container
}

// OnlyZooKeeper is the error of LoadEnvironment for a container that is a controller and not a broker.
// The caller runs a ZooKeeper with these settings instead of a broker.
type OnlyZooKeeper struct {
	Listen string // host:port
	Dir    string // the directory for its data
}

func (o *OnlyZooKeeper) Error() string {
	return processRoles + "=controller: the container is no broker, and can only run a ZooKeeper for brokers"
}

// convertToZooKeeper removes the settings for KRaft. If zookeeper.connect is not set, it chooses the ZooKeeper that the first
// controller runs. If the container is only a controller, the error is an *OnlyZooKeeper. dirs are the log directories.
func (c kraftSettings) convertToZooKeeper(dirs []string) error {
	ownListeners := c.dropControllers()
	if strings.EqualFold(trim(c.Properties[processRoles]), "controller") {
		return c.onlyZooKeeper(ownListeners, dirs)
	}
	if trim(c.Properties["zookeeper.connect"]) == "" {
		if err := c.chooseZooKeeper(ownListeners); err != nil {
			return err
		}
	}
	c.removeKRaftSettings()
	return nil
}

// onlyZooKeeper returns the *OnlyZooKeeper for a container that is only a controller, or else what is wrong with its settings.
func (c kraftSettings) onlyZooKeeper(ownListeners []Listener, dirs []string) error {
	if len(ownListeners) == 0 {
		// A controller needs a controller listener. The error reads: "... is not accepted here; it takes also a listener that ...".
		accepted := "also a listener that " + c.Source(controllerNames) + " names"
		return wrongValue(c.Source("listeners"), c.Properties["listeners"], accepted)
	}
	if len(dirs) == 0 {
		return wrongValue(c.Source("log.dirs"), c.Properties["log.dirs"], "at least one directory")
	}
	if err := c.checkPlaintext(); err != nil {
		return err
	}
	return &OnlyZooKeeper{Listen: ownListeners[0].Address(), Dir: dirs[0]}
}

func (c kraftSettings) removeKRaftSettings() {
	var removed []string
	for _, name := range slices.Sorted(maps.Keys(c.Properties)) {
		if isForKRaft(name) {
			removed = append(removed, c.Source(name))
			delete(c.Properties, name)
		}
	}
	if len(removed) > 0 {
		c.Note("these settings are for KRaft and have no effect, because Gracchus keeps the state of the cluster in ZooKeeper: %s",
			strings.Join(removed, ", "))
	}
}

// dropControllers removes the controller listeners from listeners and advertised.listeners. It returns the ones that were in
// listeners, which this process would have opened as a controller.
func (c kraftSettings) dropControllers() (ownListeners []Listener) {
	names := splitNonEmpty(strings.ToUpper(c.Properties[controllerNames]))
	for _, property := range []string{"listeners", "advertised.listeners"} {
		var kept []string
		for _, item := range splitNonEmpty(c.Properties[property]) {
			name, _, _ := strings.Cut(item, "://")
			if !slices.Contains(names, strings.ToUpper(name)) {
				kept = append(kept, item)
				continue
			}
			if m := listenerPattern.FindStringSubmatch(item); m != nil && property == "listeners" {
				host, portText := m[2], m[3]      // the pattern's groups are the name, the host and the port
				port, _ := strconv.Atoi(portText) // the pattern has accepted it as a number
				ownListeners = append(ownListeners, Listener{Name: strings.ToUpper(name), Host: host, Port: port})
			}
		}
		if c.Properties[property] != "" {
			c.Properties[property] = strings.Join(kept, ",")
		}
	}
	return ownListeners
}
