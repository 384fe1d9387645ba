package config

import (
	"math"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// Topic returns the configuration of a topic with these overrides, from /config/topics/<name>. The values were checked when they
// were set. If one does not parse nevertheless, it is ignored, because the broker must still serve the topic.
func (s *Settings) Topic(overrides map[string]string) *Topic {
	l := s.layers.Load()
	return topicFrom(l.values, l.current.Mirrors, overrides)
}

// topicValues returns the values of all topic properties: the topic's override, or else the default
// that the broker's settings give.
func topicValues(broker values, overrides map[string]string) values {
	v := make(values, len(topicTable.rows))
	for i := range topicTable.rows {
		p := &topicTable.rows[i]
		if raw, own := overrides[p.name]; own {
			if text, invalid := p.parse(raw); invalid == nil {
				v[p.name] = text
				continue
			}
		}
		v[p.name] = p.defaultFrom(broker)
	}
	return v
}

// defaultFrom returns the value of the property for a topic that does not override it.
func (p *property) defaultFrom(broker values) string {
	switch {
	case p.derive != nil:
		return p.derive(broker)
	case p.broker != "":
		return broker[p.broker]
	}
	return p.value
}

// topicFrom builds the configuration of a topic. mirrors has the settings of the cluster's mirrors.
func topicFrom(broker values, mirrors, overrides map[string]string) *Topic {
	// withStoredRelayValues fixes some settings of a relay topic, so that no record is deleted before it is forwarded. A relay
	// topic is never tiered.
	v := topicValues(broker, withStoredRelayValues(overrides))
	t := &Topic{
		SegmentBytes:              v.int32("segment.bytes"),
		SegmentMS:                 v.int64("segment.ms"),
		SegmentJitterMS:           v.int64("segment.jitter.ms"),
		SegmentIndexBytes:         v.int32("segment.index.bytes"),
		IndexIntervalBytes:        v.int32("index.interval.bytes"),
		Preallocate:               v.bool("preallocate"),
		FileDeleteDelayMS:         v.int64("file.delete.delay.ms"),
		RetentionMS:               v.int64("retention.ms"),
		RetentionBytes:            v.int64("retention.bytes"),
		RemoteStorage:             v.bool(remoteconfig.TopicEnable) && !relayconfig.Enabled(overrides),
		LocalRetentionMS:          localLimit(v, "retention.ms"),
		LocalRetentionBytes:       localLimit(v, "retention.bytes"),
		DeadLetters:               v.bool(groupconfig.TopicEnable),
		Durable:                   v.bool(targettopic.Durable),
		FlushMessages:             v.int64("flush.messages"),
		FlushMS:                   v.int64("flush.ms"),
		MaxMessageBytes:           v.int32("max.message.bytes"),
		CompressionType:           v.string("compression.type"),
		CompressionGzipLevel:      v.int32("compression.gzip.level"),
		CompressionLZ4Level:       v.int32("compression.lz4.level"),
		CompressionZstdLevel:      v.int32("compression.zstd.level"),
		TimestampBeforeMaxMS:      v.int64("message.timestamp.before.max.ms"),
		TimestampAfterMaxMS:       v.int64("message.timestamp.after.max.ms"),
		DownConversion:            v.bool("message.downconversion.enable"),
		FullValidation:            broker.string("record.validation") == "full",
		MinInsyncReplicas:         v.int32("min.insync.replicas"),
		UncleanLeaderElection:     v.bool("unclean.leader.election.enable"),
		DeleteRetentionMS:         v.int64("delete.retention.ms"),
		MinCompactionLagMS:        v.int64("min.compaction.lag.ms"),
		MaxCompactionLagMS:        v.int64("max.compaction.lag.ms"),
		MinCleanableDirtyRatio:    v.float64("min.cleanable.dirty.ratio"),
		LeaderThrottledReplicas:   v.list("leader.replication.throttled.replicas"),
		FollowerThrottledReplicas: v.list("follower.replication.throttled.replicas"),
	}
	// A queue is done with a job once its dead letter is acknowledged, so a power failure must not take the letter.
	if t.DeadLetters {
		t.FlushMessages = 1
	}
	if v.string(maxDecompressedMessage) != noRecordLimit { // without a limit, the field stays 0
		t.MaxRecordBytes = v.int32(maxDecompressedMessage)
	}
	if v.string("message.timestamp.type") == "LogAppendTime" {
		t.MessageTimestampType = LogAppendTime
	}
	// One deprecated property sets both bounds for timestamps. It applies to each bound that still has its default, MaxInt64.
	// DescribeConfigs still shows the default for such a bound.
	both := v.int64("message.timestamp.difference.max.ms")
	if t.TimestampBeforeMaxMS == math.MaxInt64 {
		t.TimestampBeforeMaxMS = both
	}
	if t.TimestampAfterMaxMS == math.MaxInt64 {
		t.TimestampAfterMaxMS = both
	}
	if relayconfig.Enabled(overrides) {
		t.Relay = relayconfig.RelaySettings(overrides)
	}
	t.Mirror = overrides[mirrorconfig.TopicMirror]
	t.MirrorState = overrides[mirrorconfig.TopicState]
	t.MirrorCreatedMS = mirrorconfig.Created(overrides)
	t.MirrorStopped = mirrorconfig.Stopped(overrides)
	t.MirrorLost = mirrorconfig.LostTails(overrides)
	// A topic that is a mirror's copy does not apply retention itself, unless the mirror gives it a retention of its own.
	if !mirrorconfig.TopicOf(overrides).AppliesRetention(mirrors) {
		t.RetentionMS = -1
		t.RetentionBytes = -1
	}
	for _, policy := range v.list("cleanup.policy") {
		t.Delete = t.Delete || policy == "delete"
		t.Compact = t.Compact || policy == "compact"
	}
	return t
}
