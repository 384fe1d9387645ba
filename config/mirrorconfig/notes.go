package mirrorconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// These are the names of hidden topic settings, in which the brokers store what a mirror has done with a topic. The logs
// would show the same facts, but only until retention deletes the records. DescribeConfigs leaves these settings out.
const (
	// TopicCreated is when the mirror created the topic. A topic that existed before the mirror has no such setting.
	TopicCreated = Prefix + "created.ms"
	// TopicStopped lists the partitions that a fault keeps from being copied, such as "0:stale 3:diverged". A diverged partition has
	// records that the source lacks. A stale one is compacted, and has missed tombstones or transaction markers.
	TopicStopped = Prefix + "stopped"
	// TopicEnds is set when the topic begins to take writes. It has the end offset of the copied records of each partition. For
	// example, "17 0 250" is for the partitions 0, 1 and 2.
	TopicEnds = Prefix + "ends"
	// TopicForks has the forks of partitions, such as "0:17 3:0". A log is truncated at its fork before it is copied again.
	TopicForks = Prefix + "forks"
	// TopicUnfenced has the state to which a fenced topic returns when its fence is lifted. A fenced topic refuses producers, because
	// another cluster takes it over.
	TopicUnfenced = Prefix + "unfenced"
)

// Created returns the value of TopicCreated, or 0.
func Created(settings map[string]string) int64 { return number(settings[TopicCreated]) }

// Ends returns the value of TopicEnds.
func Ends(settings map[string]string) []int64 { return parseEnds(settings[TopicEnds]) }

func parseEnds(value string) (ends []int64) {
	for item := range strings.FieldsSeq(value) {
		ends = append(ends, number(item))
	}
	return ends
}

// Stopped returns the value of TopicStopped by partition, or nil.
func Stopped(settings map[string]string) map[int32]string {
	return parseStopped(settings[TopicStopped])
}

func parseStopped(value string) (states map[int32]string) {
	for item := range strings.FieldsSeq(value) {
		if states == nil {
			states = map[int32]string{}
		}
		partition, state, _ := strings.Cut(item, ":")
		states[int32(number(partition))] = state
	}
	return states
}

// WithStopped returns a copy of t in which the changes are applied to t.Stopped, the value of TopicStopped.
// changes has the new state of some partitions. An empty state removes the partition from the list.
func (t Topic) WithStopped(changes map[int32]string) Topic {
	all := map[int32]string{}
	maps.Copy(all, parseStopped(t.Stopped))
	maps.Copy(all, changes)
	maps.DeleteFunc(all, func(_ int32, state string) bool { return state == "" })
	t.Stopped = formatByPartition(all)
	return t
}

// ParseForks parses a value of TopicForks.
func ParseForks(value string) (map[int32]int64, error) {
	forks := map[int32]int64{}
	for item := range strings.SplitSeq(value, " ") {
		before, after, _ := strings.Cut(item, ":")
		// With 31 and 63 bits, ParseUint accepts exactly the values of int32 and int64 that are not negative.
		partition, partitionErr := strconv.ParseUint(before, 10, 31)
		offset, offsetErr := strconv.ParseUint(after, 10, 63)
		if partitionErr != nil || offsetErr != nil {
			return nil, fmt.Errorf("%s has %.40q instead of partition:offset", TopicForks, item)
		}
		forks[int32(partition)] = int64(offset)
	}
	return forks, nil
}

// FormatForks returns a value of TopicForks.
func FormatForks(forks map[int32]int64) string { return formatByPartition(forks) }

func formatByPartition[T any](values map[int32]T) string {
	var items []string
	for _, partition := range slices.Sorted(maps.Keys(values)) {
		items = append(items, fmt.Sprintf("%d:%v", partition, values[partition]))
	}
	return strings.Join(items, " ")
}

// number parses an integer, and returns 0 for "". It ignores errors, because only brokers write these values.
func number(text string) (n int64) {
	if text != "" {
		n, _ = strconv.ParseInt(text, 10, 64)
	}
	return n
}
