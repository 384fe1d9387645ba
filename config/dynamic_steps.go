package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// This file checks a change of a running broker's configuration against the state before it, with Kafka's rules and error texts.
// For example, a number of threads may change only in small steps.

// checkTransition refuses the changes that Kafka does not make while it runs.
// changed has the changed properties with their new values.
func checkTransition(changed map[string]string, before, after *layers) error {
	if err := checkNewValues(changed, before, after); err != nil {
		return err
	}
	// The broker's retention limits are defaults for topics. Check them whenever any default for topics changes.
	changesTopicDefault := slices.ContainsFunc(topicTable.rows, func(p property) bool {
		_, touched := changed[p.broker] // p is a topic property, and p.broker names the broker property that gives its default
		return touched
	})
	if changesTopicDefault {
		if err := after.checkLocalRetention(); err != nil {
			return err
		}
	}
	return checkProtocolsStay(before.current.Listeners, after.current.Listeners)
}

// checkNewValues checks the new value of each changed property. For example, it refuses a step from 4 threads to more than 8.
func checkNewValues(changed map[string]string, before, after *layers) error {
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		if _, ofListener := listenerOverride(name); ofListener {
			if _, exists := before.listenerOf(name); !exists {
				continue // the broker does not have that listener yet, so there is no old value to compare with
			}
		}
		if err := checkNewValue(name, changed[name], before, after); err != nil {
			return err
		}
	}
	return nil
}

// threadCounts are the properties that set the numbers of Kafka's threads. Only
// num.replica.fetchers has an effect here, because goroutines need no such limit.
var threadCounts = []string{
	"background.threads", "num.io.threads", "num.network.threads",
	"num.recovery.threads.per.data.dir", "num.replica.fetchers",
}

// jmxReporter is the reporter of metrics that every Kafka broker has. It is the only class that a change of metric.reporters may name.
const jmxReporter = "org.apache.kafka.common.metrics.JmxReporter"

func checkNewValue(name, value string, before, after *layers) error {
	base := baseProperty(name)
	switch {
	case slices.Contains(threadCounts, base):
		return checkThreadStep(base, before.number(name, base), after.number(name, base))
	case name == "log.cleaner.threads":
		return checkCleanerThreadStep(before.number(name, base), after.number(name, base))
	case (base == maxConnections || base == maxConnectionRate) && trim(value) == "0":
		return refuse("Invalid %s 0", base)
	case name == metricReporters:
		if slices.ContainsFunc(splitList(value), func(class string) bool { return class != "" && class != jmxReporter }) {
			return refuse("Validation of dynamic config update of Set(metric.reporters) failed with class class " +
				"kafka.server.DynamicMetricsReporters")
		}
	}
	return nil
}

func checkThreadStep(property string, was, is int64) error {
	failed := fmt.Sprintf("Dynamic thread count update validation failed for %s=%d", property, is)
	switch {
	case is == was:
		return nil
	case is < 1:
		return refuse("%s, value should be at least 1", failed)
	case is < was/2:
		return refuse("%s, value should be at least half the current value %d", failed, was)
	case is > max(was, 1)*2: // max lets a count of 0 grow
		return refuse("%s, value should not be greater than double the current value %d", failed, was)
	}
	return nil
}

func checkCleanerThreadStep(was, is int64) error {
	switch {
	case is < was/2:
		return refuse("Log cleaner threads cannot be reduced to less than half the current value %d", was)
	case is > was*2:
		return refuse("Log cleaner threads cannot be increased to more than double the current value %d", was)
	}
	return nil
}

// number returns the value of a numeric property. For a property of one listener that is not set,
// it returns the value of base, the property of the whole broker.
func (l *layers) number(name, base string) int64 {
	if text, isSet := l.rawValue(name); isSet {
		if n, err := strconv.ParseInt(trim(text), 10, 64); err == nil {
			return n
		}
	}
	return l.values.int64(base)
}

// checkLocalRetention checks the defaults for tiered storage: the retention on the local disk must not exceed the total retention.
func (l *layers) checkLocalRetention() error {
	for _, c := range []struct{ localName, totalName, total string }{
		{"log.local.retention.ms", "log.retention.ms", retentionMS(l.values)},
		{"log.local.retention.bytes", "log.retention.bytes", l.values["log.retention.bytes"]},
	} {
		total, _ := strconv.ParseInt(c.total, 10, 64) // cannot fail, because the values have been validated
		if err := checkLocalLimit(c.localName, l.values.int64(c.localName), c.totalName, total); err != nil {
			return err
		}
	}
	return nil
}

// checkProtocolsStay refuses a change of the security protocol of an existing listener.
func checkProtocolsStay(before, after []Listener) error {
	for _, l := range after {
		i := slices.IndexFunc(before, func(o Listener) bool { return o.Name == l.Name })
		if i >= 0 && before[i].SecurityProtocol != l.SecurityProtocol {
			return refuse("Security protocol cannot be updated for existing listener ListenerName(%s)", l.Name)
		}
	}
	return nil
}

// listenerSetupProperties are the properties that Kafka applies by setting up the listeners anew.
var listenerSetupProperties = []string{
	"listeners", "advertised.listeners", "listener.security.protocol.map",
	maxConnections, maxConnectionRate, "num.network.threads",
}

// checkListenerSetup imitates a limit of Kafka. Most properties of an open listener are frozen. Kafka refuses to set up the listeners
// anew while a new value waits. oldDynamic and newDynamic are the properties in ZooKeeper before and after the change.
func checkListenerSetup(oldDynamic, newDynamic map[string]string, before, after *layers) error {
	changesListeners := slices.ContainsFunc(listenerSetupProperties, func(name string) bool { return oldDynamic[name] != newDynamic[name] })
	if !changesListeners {
		return nil
	}
	merged := after.merged()
	for _, name := range slices.Sorted(maps.Keys(union(merged, before.effective))) {
		if listener, isFrozen := before.frozenBy(name); isFrozen && merged[name] != before.effective[name] {
			return refuse(frozenFormat, listener.Name)
		}
	}
	return nil
}

// union returns the entries of both maps. Those of b win.
func union(a, b map[string]string) map[string]string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return both
}
