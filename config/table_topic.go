package config

import (
	"strconv"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// topicProperties are the properties that can be set for a topic, in the order in which Kafka checks them.
var topicProperties = []property{
	{name: "segment.bytes", kind: kindInt, valid: atLeast(14), broker: "log.segment.bytes"},
	{name: "segment.ms", kind: kindLong, valid: atLeast(1), broker: "log.roll.ms", derive: rollMS,
		doc: "The broker starts a new segment file when the current one is older than this many milliseconds and a record arrives."},
	{name: "segment.jitter.ms", kind: kindLong, valid: atLeast(0), broker: "log.roll.jitter.ms", derive: rollJitterMS,
		doc: "The broker starts each new segment file earlier by a random time of up to this many milliseconds, " +
			"so that not all logs start one at once."},
	{name: "segment.index.bytes", kind: kindInt, valid: atLeast(4), broker: "log.index.size.max.bytes"},
	{name: "flush.messages", kind: kindLong, valid: atLeast(1), broker: "log.flush.interval.messages"},
	{name: "flush.ms", kind: kindLong, valid: atLeast(0), broker: "log.flush.interval.ms", derive: flushMS,
		doc: "The broker syncs a record to disk at most this many milliseconds after its arrival."},
	{name: "retention.bytes", kind: kindLong, broker: "log.retention.bytes"},
	{name: "retention.ms", kind: kindLong, valid: atLeast(-1), broker: "log.retention.ms", derive: retentionMS,
		doc: "The broker deletes segments whose records are all older than this many milliseconds. -1 keeps records forever."},
	{name: "max.message.bytes", kind: kindInt, valid: atLeast(0), broker: "message.max.bytes"},
	{name: "index.interval.bytes", kind: kindInt, valid: atLeast(0), broker: "log.index.interval.bytes"},
	{name: "delete.retention.ms", kind: kindLong, valid: atLeast(0), broker: "log.cleaner.delete.retention.ms"},
	{name: "min.compaction.lag.ms", kind: kindLong, valid: atLeast(0), broker: "log.cleaner.min.compaction.lag.ms"},
	{name: "max.compaction.lag.ms", kind: kindLong, valid: atLeast(1), broker: "log.cleaner.max.compaction.lag.ms"},
	{name: "file.delete.delay.ms", kind: kindLong, valid: atLeast(0), broker: "log.segment.delete.delay.ms"},
	{name: "min.cleanable.dirty.ratio", kind: kindDouble, valid: between(0, 1), broker: "log.cleaner.min.cleanable.ratio"},
	{name: "cleanup.policy", kind: kindList, valid: listOf{"compact", "delete"}, broker: "log.cleanup.policy"},
	{name: "unclean.leader.election.enable", kind: kindBool, broker: "unclean.leader.election.enable"},
	{name: "min.insync.replicas", kind: kindInt, valid: atLeast(1), broker: "min.insync.replicas"},
	{name: "compression.type", kind: kindString, valid: oneOf{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"},
		broker: "compression.type"},
	{name: "compression.gzip.level", kind: kindInt, valid: gzipLevel{}, broker: "compression.gzip.level"},
	{name: "compression.lz4.level", kind: kindInt, valid: between(1, 17), broker: "compression.lz4.level"},
	{name: "compression.zstd.level", kind: kindInt, valid: between(-131072, 22), broker: "compression.zstd.level"},
	{name: "preallocate", kind: kindBool, broker: "log.preallocate"},
	{name: "message.format.version", kind: kindString, valid: release{}, broker: "log.message.format.version",
		derive: func(values) string { return "3.0-IV1" }}, // constant, because the broker property has no effect
	{name: "message.timestamp.type", kind: kindString, valid: oneOf{"CreateTime", "LogAppendTime"},
		broker: "log.message.timestamp.type"},
	{name: "message.timestamp.difference.max.ms", kind: kindLong, valid: atLeast(0), broker: "log.message.timestamp.difference.max.ms",
		doc: "Deprecated. This sets message.timestamp.before.max.ms and message.timestamp.after.max.ms where they have their default."},
	{name: "message.timestamp.before.max.ms", kind: kindLong, valid: atLeast(0), broker: "log.message.timestamp.before.max.ms",
		derive: timestampBound("log.message.timestamp.before.max.ms")},
	{name: "message.timestamp.after.max.ms", kind: kindLong, valid: atLeast(0), broker: "log.message.timestamp.after.max.ms",
		derive: timestampBound("log.message.timestamp.after.max.ms")},
	{name: "leader.replication.throttled.replicas", kind: kindList, value: "", valid: throttledReplicas{},
		doc: "These replicas are throttled where they are read from: * for all, or partition:broker, separated by commas."},
	{name: "follower.replication.throttled.replicas", kind: kindList, value: "", valid: throttledReplicas{},
		doc: "These replicas are throttled where they are written to: * for all, or partition:broker, separated by commas."},
	{name: "message.downconversion.enable", kind: kindBool, broker: "log.message.downconversion.enable"},
	{name: "remote.storage.enable", kind: kindBool, value: "false",
		doc: "This switches on tiered storage: the broker uploads rolled segments to the remote store. " +
			"It cannot be switched off again."},
	{name: "local.retention.ms", kind: kindLong, valid: atLeast(-2), broker: "log.local.retention.ms"},
	{name: "local.retention.bytes", kind: kindLong, valid: atLeast(-2), broker: "log.local.retention.bytes"},
	{name: "remote.log.copy.disable", kind: kindBool, value: "false", status: refused,
		doc: "This stops uploads to tiered storage."},
	{name: "remote.log.delete.on.disable", kind: kindBool, value: "false", status: refused,
		doc: "This deletes the topic's data in tiered storage when the topic stops using it."},
	{name: groupconfig.TopicEnable, kind: kindBool, value: "false", internal: true,
		doc: "If this is true, share groups can write their dead letters to this topic. " +
			"The broker then syncs it before each acknowledgement, whatever its flush.messages says."},
	{name: maxDecompressedMessage, kind: kindInt, valid: between(1, 2147483639), broker: maxDecompressedMessage, internal: true},
	{name: targettopic.Durable, kind: kindBool, broker: targettopic.Durable, internal: true, own: true},
	{name: copyLagMS, kind: kindLong, value: "0", valid: atLeast(-1), status: noEffect, internal: true,
		doc: "This delays the upload of a segment to tiered storage until its records are this many milliseconds old."},
	{name: copyLagBytes, kind: kindLong, value: "-1", valid: atLeast(-1), status: noEffect, internal: true,
		doc: "This delays the upload of a segment to tiered storage until this many bytes follow it."},
}

// Kafka 4.4 has added these settings of topics.
const (
	maxDecompressedMessage = mirrorconfig.RecordLimitSetting
	copyLagMS              = remoteconfig.CopyLagMS
	copyLagBytes           = remoteconfig.CopyLagBytes
)

// noRecordLimit is the default of max.decompressed.message.bytes, and its highest value.
const noRecordLimit = mirrorconfig.NoRecordLimit

const (
	minuteMS = 60 * 1000
	hourMS   = 60 * minuteMS
)

func rollMS(v values) string {
	return firstMS(v, "log.roll.ms", "", "log.roll.hours")
}

func rollJitterMS(v values) string {
	return firstMS(v, "log.roll.jitter.ms", "", "log.roll.jitter.hours")
}

// flushMS derives the default of flush.ms. As in Kafka, the scheduler's interval applies if log.flush.interval.ms is not set.
func flushMS(v values) string {
	if ms, given := v.lookup("log.flush.interval.ms"); given {
		return ms
	}
	ms, _ := v.lookup("log.flush.scheduler.interval.ms")
	return ms
}

// retentionMS derives the default of retention.ms. Every negative time becomes −1, which means no limit.
func retentionMS(v values) string {
	ms := firstMS(v, "log.retention.ms", "log.retention.minutes", "log.retention.hours")
	if ms[0] == '-' {
		return "-1"
	}
	return ms
}

// firstMS returns a time in milliseconds. ms, minutes and hours name the broker properties that give this time in each unit,
// and the first one that is set applies. The property in hours always has a value. minutes is "" if there is no such property.
func firstMS(v values, ms, minutes, hours string) string {
	if text, given := v.lookup(ms); given {
		return text
	}
	if _, given := v.lookup(minutes); given {
		return strconv.FormatInt(minuteMS*v.int64(minutes), 10)
	}
	return strconv.FormatInt(hourMS*v.int64(hours), 10)
}

// timestampBound returns a function that derives a topic's default from the broker property with this name. If that property
// still has its own default, noLimit, the function uses the deprecated property that sets both bounds at once.
func timestampBound(name string) func(values) string {
	return func(v values) string {
		if text, _ := v.lookup(name); text != noLimit {
			return text
		}
		text, _ := v.lookup("log.message.timestamp.difference.max.ms")
		return text
	}
}

// noLimit is the largest int64.
const noLimit = "9223372036854775807"
