package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// cruiseControlReporter is the class in metric.reporters with which a Kafka broker sends its metrics to Cruise
// Control. Gracchus does the same work without the class.
const cruiseControlReporter = "com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter"

const (
	metricReporters = "metric.reporters"

	cruiseControlPrefix     = "cruise.control.metrics."
	cruiseControlTopic      = cruiseControlPrefix + "topic"
	cruiseControlInterval   = cruiseControlPrefix + "reporter.metrics.reporting.interval.ms"
	cruiseControlCreate     = cruiseControlTopic + ".auto.create"
	cruiseControlPartitions = cruiseControlTopic + ".num.partitions"
	cruiseControlReplicas   = cruiseControlTopic + ".replication.factor"
	cruiseControlRetention  = cruiseControlTopic + ".retention.ms"
	cruiseControlMinInSync  = cruiseControlTopic + ".min.insync.replicas"
)

// cruiseControlTable has the reporter's properties that Gracchus obeys, with their defaults. The reporter has further
// properties, which say how it connects to Kafka. Those have no effect, because the broker uses its own connections.
var cruiseControlTable = index([]property{
	{name: cruiseControlTopic, kind: kindString, value: "__CruiseControlMetrics"},
	{name: cruiseControlInterval, kind: kindLong, value: "60000", valid: atLeast(1)},
	{name: cruiseControlCreate, kind: kindBool, value: "false"},
	{name: cruiseControlPartitions, kind: kindInt, value: "-1"},
	{name: cruiseControlReplicas, kind: kindShort, value: "-1"},
	{name: cruiseControlRetention, kind: kindLong, value: "18000000"},
	{name: cruiseControlMinInSync, kind: kindShort, value: "-1"},
})

// CruiseControl has the settings of the metrics that Cruise Control reads.
type CruiseControl struct {
	Topic    string
	Interval time.Duration
	Create   *CruiseControlTopic // how to create the topic; nil if the broker neither creates nor changes it
}

// CruiseControlTopic has the settings that the topic of the metrics must have.
type CruiseControlTopic struct {
	Partitions        int32
	ReplicationFactor int16
	Retention         time.Duration
	MinInSync         int16 // less than 1: the default of the cluster
}

// cruiseControlOf parses the reporter's settings. It returns nil if metric.reporters does not name the reporter.
func cruiseControlOf(v values, given map[string]string) (*CruiseControl, error) {
	if !slices.Contains(v.list(metricReporters), cruiseControlReporter) {
		return nil, nil
	}
	own, invalid := cruiseControlTable.parseAll(given)
	if invalid != nil {
		return nil, wrongValue(invalid.name, given[invalid.name], cruiseControlTable.byName[invalid.name].accepts())
	}
	c := &CruiseControl{Topic: own.string(cruiseControlTopic), Interval: own.millis(cruiseControlInterval)}
	if err := protocol.ValidateTopicName(c.Topic); err != nil {
		return nil, wrongValue(cruiseControlTopic, c.Topic, "the name of a topic")
	}
	topic := CruiseControlTopic{
		Partitions:        own.int32(cruiseControlPartitions),
		ReplicationFactor: own.int16(cruiseControlReplicas),
		Retention:         own.millis(cruiseControlRetention),
		MinInSync:         own.int16(cruiseControlMinInSync),
	}
	// Invalid values, such as the defaults of -1, are no error. The topic is then not created, and cruiseControlWarnings says so.
	isValid := topic.Partitions > 0 && topic.ReplicationFactor > 0 && topic.MinInSync <= topic.ReplicationFactor
	if own.bool(cruiseControlCreate) && isValid {
		c.Create = &topic
	}
	return c, nil
}

// isForCruiseControl reports whether a property belongs to the reporter, and the reporter is in use.
func (b *Broker) isForCruiseControl(name string) bool {
	return b.CruiseControl != nil && strings.HasPrefix(name, cruiseControlPrefix)
}

// cruiseControlWarnings returns a warning if the settings ask for the topic to be created, but its numbers of partitions or
// replicas are invalid. As in Kafka, the broker starts anyway.
func (b *Broker) cruiseControlWarnings(given map[string]string) []string {
	if b.CruiseControl == nil || b.CruiseControl.Create != nil || !isTrue(given[cruiseControlCreate]) {
		return nil
	}
	return []string{fmt.Sprintf("%s has no effect: it needs %s and %s from 1 on, and %s can be at most the latter",
		cruiseControlCreate, cruiseControlPartitions, cruiseControlReplicas, cruiseControlMinInSync)}
}
