package mirrorconfig

import (
	"slices"
)

// The settings of topics.
const (
	TopicMirror = Prefix + "name"
	TopicState  = Prefix + "state"
)

// The values of TopicState. Package topics has the changes that clients may ask for.
const (
	Following  = "following"  // the leaders copy the source
	Stopping   = "stopping"   // they end the copy
	Promoted   = "promoted"   // they take writes
	Fenced     = "fenced"     // they refuse producers, because another cluster takes over
	Discarding = "discarding" // they cut the records that the source lacks; then the topic follows again
)

// IsCopy reports whether only the mirror may change a topic in this state. That includes the states of later releases.
func IsCopy(state string) bool { return state != "" && state != Promoted && state != Fenced }

// IsTopicSetting reports whether a setting ties a topic to its mirror.
func IsTopicSetting(name string) bool {
	return name == TopicMirror || name == TopicState || slices.Contains(Notes(), name)
}

var copied = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
	"min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "max.message.bytes",
	"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "message.timestamp.difference.max.ms",
	"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level", "segment.bytes", "segment.ms",
}

// CopiedSettings returns the settings of topics that follow the source.
func CopiedSettings() []string { return slices.Clone(copied) }

// A partition's leader epoch stays at least MinEpochDistance above that of the source. The controller raises it to
// EpochDistance above. So the epoch of a batch shows whether it was copied.
const (
	MinEpochDistance = 50_000
	EpochDistance    = 100_000
)

// LastCopiedEpoch returns the highest epoch that a copied batch can have in a partition with this leader epoch.
func LastCopiedEpoch(leaderEpoch int32) int32 { return leaderEpoch - MinEpochDistance }
