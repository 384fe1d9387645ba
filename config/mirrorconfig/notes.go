package mirrorconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The brokers keep these notes in the settings of a topic, and DescribeConfigs leaves them out. The logs show the same only
// until retention deletes their records.
const (
	TopicCreated = Prefix + "created.ms" // when the copy has begun
	TopicStopped = Prefix + "stopped"    // the partitions that are diverged or stale, such as "0:stale 3:diverged"
	TopicEnds    = Prefix + "ends"       // by partition, the offset at which the copy has ended
)

// Notes returns their names.
func Notes() []string { return []string{TopicCreated, TopicStopped, TopicEnds} }

// Created returns the value of TopicCreated, or 0.
func Created(settings map[string]string) int64 { return number(settings[TopicCreated]) }

// Ends returns the value of TopicEnds.
func Ends(settings map[string]string) (ends []int64) {
	for item := range strings.FieldsSeq(settings[TopicEnds]) {
		ends = append(ends, number(item))
	}
	return ends
}

// Stopped returns the value of TopicStopped by partition, or nil.
func Stopped(settings map[string]string) (states map[int32]string) {
	for item := range strings.FieldsSeq(settings[TopicStopped]) {
		if states == nil {
			states = map[int32]string{}
		}
		partition, state, _ := strings.Cut(item, ":")
		states[int32(number(partition))] = state
	}
	return states
}

// SetStopped changes some partitions of TopicStopped. An empty state removes one.
func SetStopped(settings map[string]string, changes map[int32]string) {
	all := map[int32]string{}
	maps.Copy(all, Stopped(settings))
	maps.Copy(all, changes)
	var items []string
	for _, partition := range slices.Sorted(maps.Keys(all)) {
		if all[partition] != "" {
			items = append(items, fmt.Sprintf("%d:%s", partition, all[partition]))
		}
	}
	if settings[TopicStopped] = strings.Join(items, " "); items == nil {
		delete(settings, TopicStopped)
	}
}

// number reads a value that only brokers write. It is 0 if there is none.
func number(text string) (n int64) {
	if text != "" {
		n, _ = strconv.ParseInt(text, 10, 64)
	}
	return n
}
