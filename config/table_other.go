package config

// This file lists Kafka's broker properties for features that Gracchus lacks: KRaft, and Java's metrics. They are in the table
// so that existing files are accepted, and DescribeConfigs responds as in Kafka.
//
// Of all these properties, only metric.reporters has an effect.

// These descriptions are shared by several properties.
const (
	controllerQuorum = "This is for KRaft clusters: it is about the quorum of controllers."
	metadataLog      = "This is for KRaft clusters: it is about the metadata log."
)

var otherProperties = []property{
	{name: "process.roles", kind: kindList, value: "", valid: listOf{"broker", "controller"}, status: refused,
		doc: "This is for KRaft clusters: it says whether the process is a broker or a controller."},
	{name: metricReporters, kind: kindList, value: "", mode: clusterWide,
		doc: "These Java classes receive metrics. Gracchus does the work of Cruise Control's metrics reporter. " +
			"Other classes have no effect."},
	{name: "kafka.metrics.reporters", kind: kindList, value: "", status: noEffect,
		doc: "These Java classes receive the metrics that Kafka keeps with the library Yammer."},
	{name: "kafka.metrics.polling.interval.secs", kind: kindInt, value: "10", valid: atLeast(1), status: noEffect,
		doc: "The classes in kafka.metrics.reporters receive metrics at this interval, in seconds."},
	{name: "metrics.num.samples", kind: kindInt, value: "2", valid: atLeast(1), status: noEffect,
		doc: "Metrics are computed from this many samples."},
	{name: "metrics.recording.level", kind: kindString, value: "INFO", status: noEffect,
		doc: "This is the lowest level of the metrics that are recorded."},
	{name: "metrics.sample.window.ms", kind: kindLong, value: "30000", valid: atLeast(1), status: noEffect,
		doc: "A sample for metrics is this many milliseconds long."},
	{name: "auto.include.jmx.reporter", kind: kindBool, value: "true", status: noEffect,
		doc: "Deprecated. This makes metrics available in JMX."},
	{name: "telemetry.max.bytes", kind: kindInt, value: "1048576", valid: atLeast(1), status: noEffect,
		doc: "This is the largest size of the metrics that a client sends at a time, in bytes."},
	{name: "controller.quorum.append.linger.ms", kind: kindInt, value: "25", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.bootstrap.servers", kind: kindList, value: "", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.election.backoff.max.ms", kind: kindInt, value: "1000", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.election.timeout.ms", kind: kindInt, value: "1000", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.fetch.timeout.ms", kind: kindInt, value: "2000", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.request.timeout.ms", kind: kindInt, value: "2000", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.retry.backoff.ms", kind: kindInt, value: "20", status: noEffect,
		doc: controllerQuorum},
	{name: "controller.quorum.voters", kind: kindList, value: "", status: noEffect,
		doc: controllerQuorum},
	{name: "metadata.log.dir", kind: kindString, value: null, status: noEffect,
		doc: metadataLog},
	{name: "metadata.log.max.record.bytes.between.snapshots", kind: kindLong, value: "20971520", valid: atLeast(1), status: noEffect,
		doc: metadataLog},
	{name: "metadata.log.max.snapshot.interval.ms", kind: kindLong, value: "3600000", valid: atLeast(0), status: noEffect,
		doc: metadataLog},
	{name: "metadata.log.segment.bytes", kind: kindInt, value: "1073741824", valid: atLeast(12), status: noEffect,
		doc: metadataLog},
	{name: "metadata.log.segment.min.bytes", kind: kindInt, value: "8388608", valid: atLeast(12), status: noEffect, internal: true,
		doc: metadataLog},
	{name: "metadata.log.segment.ms", kind: kindLong, value: "604800000", status: noEffect,
		doc: metadataLog},
	{name: "metadata.max.idle.interval.ms", kind: kindInt, value: "500", valid: atLeast(0), status: noEffect,
		doc: metadataLog},
	{name: "metadata.max.retention.bytes", kind: kindLong, value: "104857600", status: noEffect,
		doc: metadataLog},
	{name: "metadata.max.retention.ms", kind: kindLong, value: "604800000", status: noEffect,
		doc: metadataLog},
	{name: "broker.heartbeat.interval.ms", kind: kindInt, value: "2000", status: noEffect,
		doc: "This is for KRaft clusters: a broker sends heartbeats to the controller at this interval, in milliseconds."},
	{name: "broker.session.timeout.ms", kind: kindInt, value: "9000", status: noEffect,
		doc: "This is for KRaft clusters: the controller considers a broker dead if it hears nothing from it for this " +
			"many milliseconds."},
	{name: "initial.broker.registration.timeout.ms", kind: kindInt, value: "60000", status: noEffect,
		doc: "This is for KRaft clusters: a broker stops if it cannot register within this many milliseconds."},
	{name: "eligible.leader.replicas.enable", kind: kindBool, value: "false", status: noEffect,
		doc: "This is for KRaft clusters: it switches on eligible leader replicas (KIP-966)."},
	{name: "unstable.api.versions.enable", kind: kindBool, value: "false", status: noEffect, internal: true,
		doc: "This makes API versions available that are still in development."},
	{name: "unstable.feature.versions.enable", kind: kindBool, value: "false", status: noEffect, internal: true,
		doc: "This makes features available that are still in development."},
}
