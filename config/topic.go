package config

import (
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// TimestampType says what a record's timestamp means.
type TimestampType int8

// The values of message.timestamp.type, numbered as in a batch's attributes.
const (
	CreateTime TimestampType = iota
	LogAppendTime
)

// Topic is the effective configuration of one topic. It is immutable. [Broker.Log] is the
// configuration of a topic without overrides.
//
// Sizes are in bytes and times in milliseconds, as in Kafka. In RetentionMS and RetentionBytes, −1
// means no limit. In FlushMessages, FlushMS, the compaction lags and the timestamp bounds, 2⁶³−1
// means never or no limit.
type Topic struct {
	SegmentBytes       int32 // largest size of a segment; 14 … 2³¹−1
	SegmentMS          int64 // a segment older than this rolls at the next append
	SegmentJitterMS    int64 // each segment rolls earlier than SegmentMS by a random time up to this
	SegmentIndexBytes  int32 // size of a new offset index, rounded down to whole entries
	IndexIntervalBytes int32 // bytes of log between two index entries
	Preallocate        bool
	FileDeleteDelayMS  int64 // between renaming a file to be deleted and deleting it

	RetentionMS    int64
	RetentionBytes int64
	Delete         bool // cleanup.policy contains delete
	Compact        bool // cleanup.policy contains compact

	// RemoteStorage is remote.storage.enable. With it, LocalRetentionMS and LocalRetentionBytes apply to the disk, and RetentionMS
	// and RetentionBytes to the whole log. A local limit of −1 means no limit. If the operator has not set a local limit, its field
	// has the limit of the whole log.
	RemoteStorage       bool
	LocalRetentionMS    int64
	LocalRetentionBytes int64

	// DeadLetters is errors.deadletterqueue.group.enable: share groups may write their dead letters to this topic.
	DeadLetters bool

	Durable       bool  // gracchus.durable; see IsDurable
	FlushMessages int64 // fsync after this number of records; 1 means before each acknowledgement
	FlushMS       int64 // fsync at the latest this long after an append

	MaxMessageBytes      int32  // size of a batch with its header
	MaxRecordBytes       int32  // max.decompressed.message.bytes: size of a record in a compressed batch; 0 means no limit
	CompressionType      string // "producer" (keep), "uncompressed", or a codec: gzip, snappy, lz4, zstd
	CompressionGzipLevel int32
	CompressionLZ4Level  int32
	CompressionZstdLevel int32
	MessageTimestampType TimestampType
	TimestampBeforeMaxMS int64 // a CreateTime may be at most this far in the past
	TimestampAfterMaxMS  int64 // a CreateTime may be at most this far in the future
	DownConversion       bool  // convert records to the older formats that old consumers know
	FullValidation       bool  // record.validation=full: open every batch and check every record

	MinInsyncReplicas     int32
	UncleanLeaderElection bool

	DeleteRetentionMS      int64 // how long tombstones are kept after a cleaning
	MinCompactionLagMS     int64
	MaxCompactionLagMS     int64
	MinCleanableDirtyRatio float64

	LeaderThrottledReplicas   []string // "*" or "partition:broker", as set
	FollowerThrottledReplicas []string

	// Relay has the settings gracchus.relay.* of a relay topic. It is nil for other topics.
	Relay map[string]string

	// Mirror is gracchus.mirror.name, and MirrorState is gracchus.mirror.state. A topic without a mirror can have a state too,
	// such as "fenced".
	//
	// A mirrored topic normally deletes only the records that the source deletes, so its RetentionMS and RetentionBytes are −1.
	// Retention does apply if the mirror sets its own limits, or after the topic is promoted to an ordinary topic.
	Mirror, MirrorState string
	MirrorCreatedMS     int64            // when the mirror created the topic, in ms since 1970; 0 if the topic existed before
	MirrorStopped       map[int32]string // by partition: why it cannot be copied further, such as "diverged"
	// MirrorLost has the partitions that have lost their last records here, and copy them again.
	MirrorLost map[int32]mirrorconfig.LostTail
}

// Milliseconds converts a time of a Topic to a duration. 2⁶³−1 and other times that a duration
// cannot hold become the longest duration, 292 years.
func Milliseconds(ms int64) time.Duration { return duration(ms, time.Millisecond) }

// IsDurable reports whether each replica has a record on its disk before it acknowledges the record.
func (t *Topic) IsDurable() bool { return t.Durable || t.FlushMessages <= 1 }
