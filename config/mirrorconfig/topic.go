package mirrorconfig

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// The settings of topics.
const (
	TopicMirror = Prefix + "name"
	TopicState  = Prefix + "state"

	// The brokers keep these lists for themselves, and DescribeConfigs leaves them out. The logs show the same only until
	// retention deletes their records.
	TopicDiverged = Prefix + "diverged" // the partitions that differ from the source's
	TopicEnds     = Prefix + "ends"     // by partition, the offset at which the copy has ended
)

// The values of TopicState, in the order in which a topic gets them.
const (
	Following = "following" // the leaders copy the source
	Stopping  = "stopping"  // they end the copy
	Promoted  = "promoted"  // they take writes
)

// IsReadOnly reports whether clients cannot write to a topic in this state. That includes the states of later releases.
func IsReadOnly(state string) bool { return state != "" && state != Promoted }

// IsTopicSetting reports whether a setting ties a topic to its mirror.
func IsTopicSetting(name string) bool {
	return name == TopicMirror || name == TopicState || name == TopicDiverged || name == TopicEnds
}

// Diverged returns the value of TopicDiverged.
func Diverged(settings map[string]string) []int32 { return numbers[int32](settings[TopicDiverged]) }

// Ends returns the value of TopicEnds.
func Ends(settings map[string]string) []int64 { return numbers[int64](settings[TopicEnds]) }

func numbers[N int32 | int64](list string) (all []N) {
	for item := range strings.FieldsSeq(list) {
		n, _ := strconv.ParseInt(item, 10, 64) // only brokers write them
		all = append(all, N(n))
	}
	return all
}

// SetDiverged adds the partitions that are true to TopicDiverged, and removes those that are false.
func SetDiverged(settings map[string]string, partitions map[int32]bool) {
	all := map[int32]bool{}
	for _, p := range Diverged(settings) {
		all[p] = true
	}
	maps.Copy(all, partitions)
	maps.DeleteFunc(all, func(_ int32, diverged bool) bool { return !diverged })
	if settings[TopicDiverged] = text.Join(slices.Sorted(maps.Keys(all)), " "); len(all) == 0 {
		delete(settings, TopicDiverged)
	}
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
