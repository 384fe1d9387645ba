package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// In a cluster of containers with settings for KRaft, the first controller runs a ZooKeeper for all brokers. That is the controller
// with the lowest id, or the first in the list if the list has no ids.

// chooseZooKeeper decides which ZooKeeper this process uses if none is configured. ownListeners are its controller listeners.
// The outcomes are:
//
//   - No controller is listed. The function sets nothing, so the broker runs an embedded ZooKeeper for itself, which opens no port.
//   - This process is the only controller, and its address is loopback or needs TLS or SASL. The result is the same.
//   - The controllers use TLS or SASL, and this process is not the only one. That is an error: the built-in ZooKeeper has neither.
//   - This process is the first controller. It runs the ZooKeeper for all brokers, on its controller listener.
//   - Another process is the first controller. The broker connects to that controller's address.
func (c kraftSettings) chooseZooKeeper(ownListeners []Listener) error {
	controllers, property := c.controllers()
	if len(controllers) == 0 {
		return nil
	}
	firstEntry := slices.MinFunc(controllers, func(a, b string) int { return cmp.Compare(voterID(a), voterID(b)) })
	address := firstEntry[strings.Index(firstEntry, "@")+1:] // without "id@", if the entry has that
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return wrongValue(c.Source(property), c.Properties[property], "addresses such as 1@kafka-1:9093, comma-separated")
	}
	isFirst := len(ownListeners) > 0 && c.namesThisProcess(firstEntry, host)
	isOnly := isFirst && len(controllers) == 1
	if isOnly && (Listener{Host: host}).isLoopback() {
		return nil // no other broker could reach this controller, so the embedded ZooKeeper is enough
	}
	if err := c.checkPlaintext(); err != nil {
		if isOnly {
			return nil // the embedded ZooKeeper opens no port, so it needs no TLS or SASL
		}
		return err
	}
	if isFirst {
		c.Properties["gracchus.zookeeper.listen"] = ownListeners[0].Address()
		c.Note("this broker runs the ZooKeeper of the cluster on port %d, because it is the first in %s",
			ownListeners[0].Port, c.Source(property))
	} else {
		c.Properties["zookeeper.connect"] = address
		// The default timeout is long, because the containers start together and the ZooKeeper may not run yet.
		c.Properties["zookeeper.connection.timeout.ms"] = cmp.Or(c.Properties["zookeeper.connection.timeout.ms"], "60000")
		c.Note("the ZooKeeper of the cluster is at %s, the first address in %s", address, c.Source(property))
	}
	if len(controllers) > 1 {
		c.Note("there is only one ZooKeeper for all brokers. For a cluster that survives the loss of any machine, " +
			"set KAFKA_ZOOKEEPER_CONNECT to a ZooKeeper of your own")
	}
	return nil
}

// controllers returns the entries in the list of controllers, and the property that has the list.
func (c kraftSettings) controllers() (entries []string, property string) {
	if voters := splitNonEmpty(c.Properties[quorumVoters]); len(voters) > 0 {
		return voters, quorumVoters
	}
	return splitNonEmpty(c.Properties[quorumServers]), quorumServers
}

// suggestedSize returns the number of brokers that the list of controllers suggests, or unknownSize. If this broker is one of
// several controllers, the others are taken for brokers too. So they all get the same defaults, whichever runs the ZooKeeper.
func (c kraftSettings) suggestedSize() int {
	controllers, _ := c.controllers()
	isController := slices.Contains(splitNonEmpty(strings.ToLower(c.Properties[processRoles])), "controller")
	if !isController || len(controllers) < 2 {
		return unknownSize
	}
	return len(controllers)
}

// voterID returns the id in id@host:port, or 0.
func voterID(voter string) int {
	id, _, _ := strings.Cut(voter, "@")
	n, _ := strconv.Atoi(id)
	return n
}

// namesThisProcess reports whether an entry in the list of controllers means this process: by its id, or by its host if the entry
// has no id. host is the host in the entry.
func (c kraftSettings) namesThisProcess(entry, host string) bool {
	if id, _, isVoter := strings.Cut(entry, "@"); isVoter {
		return id == trim(cmp.Or(c.Properties["node.id"], c.Properties["broker.id"], "1")) // 1 is the default id of a container
	}
	// The host is this container if it is a loopback address, or if the container advertises it.
	advertised := strings.ToLower(c.Properties["advertised.listeners"])
	return Listener{Host: host}.isLoopback() || strings.Contains(advertised, "://"+strings.ToLower(host)+":")
}

// checkPlaintext returns an error if the controllers use TLS or SASL. The built-in ZooKeeper would let
// everybody in at their port.
func (c kraftSettings) checkPlaintext() error {
	// Without a map, a listener uses TLS or SASL only if it is named after such a protocol.
	const secureByName = "SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"
	protocols, err := protocolMap(cmp.Or(c.Properties["listener.security.protocol.map"], secureByName))
	if err != nil {
		return err
	}
	listenerName := cmp.Or(splitNonEmpty(c.Properties[controllerNames])...) // the first name in the list, or "" if it is empty
	if protocol := protocols[strings.ToUpper(listenerName)]; protocol != "" && protocol != "PLAINTEXT" {
		return fmt.Errorf("the controllers use %s, and the built-in ZooKeeper does not: "+
			"set KAFKA_ZOOKEEPER_CONNECT to a ZooKeeper of your own", protocol)
	}
	return nil
}
