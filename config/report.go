package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// Report is what the broker logs about its settings at start.
type Report struct {
	Unknown  []string // properties that the broker does not know, sorted
	Ignored  []string // Kafka's properties that have no effect here yet, sorted
	Assumed  []string // name=value of properties that were not given and got another default than Kafka's, sorted
	Warnings []string // settings that probably do not do what the user expects
	Notes    []string // what follows from the environment variables of a container

	Container bool // the settings are for a container, see LoadEnvironment
}

// report returns what to log about the properties that the user has given.
func report(given map[string]string, b *Broker, v values) Report {
	r := Report{Warnings: b.saslWarnings(given)}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		b.reportProperty(&r, name, given[name], v)
	}
	r.Warnings = append(r.Warnings, b.tlsWarnings()...)
	r.Warnings = append(r.Warnings, groupconfig.NewBroker(b.GroupProperties).Warnings...)
	if b.Log.Compact && !b.Cleaner.Enable {
		r.Warnings = append(r.Warnings,
			"log.cleanup.policy contains compact, but log.cleaner.enable=false keeps logs from being compacted")
	}
	if b.ZooKeeper.EmbeddedListen != "" && !b.ZooKeeper.Embedded {
		r.Warnings = append(r.Warnings, "gracchus.zookeeper.listen is only for zookeeper.connect=embedded and has no effect")
	}
	if v.bool(setACL) && !b.ZooKeeper.SetACL {
		r.Warnings = append(r.Warnings, setACL+" has no effect, because only this broker can reach its embedded ZooKeeper")
	}
	if b.usersAreOpen() {
		r.Warnings = append(r.Warnings,
			"everybody who can connect to gracchus.zookeeper.listen="+b.ZooKeeper.EmbeddedListen+" can change users and ACLs: "+
				"listen on localhost, or add users for ZooKeeper (the section Server of the login file) and "+
				"-Dzookeeper.sessionRequireClientSASLAuth=true")
	}
	r.Warnings = append(r.Warnings, b.Authorizer.warnings(given)...)
	r.Warnings = append(r.Warnings, b.cruiseControlWarnings(given)...)
	r.Warnings = append(r.Warnings, b.remoteWarnings(v)...)
	if z := b.ZooKeeper; strings.Contains(z.Chroot, ",") {
		r.Warnings = append(r.Warnings, fmt.Sprintf("zookeeper.connect: all that follows the first slash is the path, "+
			"as in Kafka: the cluster is under %s, and only %s is used. "+
			"To use more servers, name them all before the path", z.Chroot, strings.Join(z.Servers, ",")))
	}
	return r
}

// reportProperty adds a property to r if it is unknown, or has no effect.
func (b *Broker) reportProperty(r *Report, name, value string, v values) {
	if builtIn, ok := builtInProperties[name]; ok && builtIn == value {
		return // the built-in value, not the user's
	}
	if name == providersProperty || strings.HasPrefix(name, providersProperty+".") {
		return // it configures the config providers, which resolve has already used
	}
	if b.isForCruiseControl(name) {
		return // it belongs to the metrics reporter for Cruise Control, which is in use
	}
	if reported := b.reportPlugin(r, name, v); reported {
		return // it belongs to a plugin for tiered storage
	}
	switch p := definitionOf(baseProperty(name)); {
	case p == nil || p == &unknownSecurityProperty: // definitionOf returns that placeholder for an unknown name about security
		r.Unknown = append(r.Unknown, name)
		if meant := meantBy(name); meant != "" {
			r.Warnings = append(r.Warnings, name+" has no effect; write "+meant)
		}
	case p.status == noEffect || b.ignores(name, value, v):
		r.Ignored = append(r.Ignored, name)
		// A listener's property is ignored if the listener's name in it is not in lower case. Suggest the right spelling,
		// unless the property would have no effect even then.
		if meant := b.inLowerCase(name); meant != name && p.status != noEffect {
			r.Warnings = append(r.Warnings, name+" has no effect; write "+meant)
		}
	}
}

// meantBy returns the property that an unknown name probably stands for, or "".
func meantBy(name string) string {
	for i := range brokerTable.rows {
		if known := brokerTable.rows[i].name; properties.Alike(name, known) {
			return known
		}
	}
	for i := range topicTable.rows {
		if p := &topicTable.rows[i]; properties.Alike(name, p.name) {
			return p.broker // name is like a topic's property; p.broker is the broker's property for its default
		}
	}
	return ""
}
