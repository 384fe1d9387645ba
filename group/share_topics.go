package group

import (
	"maps"
	"slices"
)

// ShareTopicsOf reads a record of __consumer_offsets. If it says which topics a share group reads, ShareTopicsOf
// returns the group and their names, also of those that the group misses. A tombstone has no topics.
func ShareTopicsOf(key, value []byte) (id string, topics []string, ok bool) {
	k, err := parseRecordKey(key)
	if err != nil || k.version != keySharePartitions {
		return "", nil, false
	}
	s := storedShare{keys: map[storedShareKey]struct{}{}}
	if value != nil && s.add(storedShareKey{version: k.version}, value) != nil {
		return "", nil, false
	}
	for t := range maps.Values(s.partitions) {
		topics = append(topics, t.name)
	}
	return string(k.group), slices.Concat(topics, s.missing), true
}
