package mirrorconfig

import (
	"maps"
	"slices"
)

// These topic settings have the name of a topic's mirror, and its State.
const (
	TopicMirror = Prefix + "name"
	TopicState  = Prefix + "state"
)

// Topic has the settings that tie a topic to its mirror, as they are stored.
type Topic struct {
	Mirror           string
	State            State
	StateBeforeFence State  // set only while State is Fenced
	Created          string // when the mirror created the topic, in Unix ms
	Stopped          string // the partitions that a fault keeps from being copied; see TopicStopped
	Ends             string // where the copied records of each partition end; see TopicEnds
	Forks            string // the offsets from which partitions are to be truncated; see TopicForks
	Lost             string // the partitions that may have lost their last records; see TopicLost
}

// TopicOf picks a Topic from all settings of a topic.
func TopicOf(settings map[string]string) Topic {
	return Topic{
		Mirror:           settings[TopicMirror],
		State:            StateOf(settings),
		StateBeforeFence: State(settings[TopicUnfenced]),
		Created:          settings[TopicCreated],
		Stopped:          settings[TopicStopped],
		Ends:             settings[TopicEnds],
		Forks:            settings[TopicForks],
		Lost:             settings[TopicLost],
	}
}

func (t Topic) settings() map[string]string {
	return map[string]string{
		TopicMirror:   t.Mirror,
		TopicState:    string(t.State),
		TopicUnfenced: string(t.StateBeforeFence),
		TopicCreated:  t.Created,
		TopicStopped:  t.Stopped,
		TopicEnds:     t.Ends,
		TopicForks:    t.Forks,
		TopicLost:     t.Lost,
	}
}

// WriteTo stores t in the settings of a topic. It deletes the settings whose fields are empty.
func (t Topic) WriteTo(settings map[string]string) {
	for name, value := range t.settings() {
		if value == "" {
			delete(settings, name)
		} else {
			settings[name] = value
		}
	}
}

// AppliesRetention reports whether retention.ms and retention.bytes delete records. mirrors has the settings of all mirrors.
//
// A copy normally deletes only what the source has deleted. It applies retention only while it follows the source, and only if
// its mirror sets a retention of its own.
func (t Topic) AppliesRetention(mirrors map[string]string) bool {
	if !t.State.IsCopy() {
		return true
	}
	keyPrefix := Setting(t.Mirror, ConfigPrefix) // gracchus.mirror.<name>.config.
	return t.State == Following && SetsRetention(mirrors, keyPrefix)
}

// IsTopicSetting reports whether a setting ties a topic to its mirror.
func IsTopicSetting(name string) bool {
	return slices.Contains(topicSettings, name)
}

var topicSettings = slices.Collect(maps.Keys(Topic{}.settings()))

// RecordLimitSetting names the setting that limits the decompressed size of a record. Kafka 4.4 has this setting, but Kafka 3.9 does
// not. To keep mirrored topics compatible with Kafka 3.9, the setting is copied only if the source topic has a limit.
const RecordLimitSetting = "max.decompressed.message.bytes"

// NoRecordLimit is the default value of RecordLimitSetting.
const NoRecordLimit = "2147483639"

// copied has the topic settings that a copy takes from the source.
var copied = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
	"min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio", "max.message.bytes",
	"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
	"message.timestamp.difference.max.ms",
	"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level", "segment.bytes", "segment.ms",
	RecordLimitSetting,
}

// CopiedSettings returns the names of the topic settings whose values a copy takes from the source.
func CopiedSettings() []string { return slices.Clone(copied) }

// Copied batches keep the source's leader epochs. The partition's own leader epoch stays at least MinEpochDistance above the
// source's, so the epoch of a batch shows whether it was copied or written here. When the distance falls below that minimum,
// the controller raises it to EpochDistance.
const (
	MinEpochDistance = 50_000
	EpochDistance    = 100_000
)

// LastCopiedEpoch returns the highest epoch that a copied batch can have in a partition with this leader epoch.
func LastCopiedEpoch(leaderEpoch int32) int32 { return leaderEpoch - MinEpochDistance }
