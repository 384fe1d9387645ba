package group

import (
	"maps"
	"slices"
)

// ShareTopicsOf decodes a record of __consumer_offsets that lists the topics of a share group. It
// returns the group's id and the names of the topics, including those that the group wants but that
// do not exist. A tombstone has no topics. ok is false for any other record, and for a malformed
// one.
func ShareTopicsOf(key, value []byte) (id string, topics []string, ok bool) {
	k, err := parseRecordKey(key)
	if err != nil || k.version != keySharePartitions {
		return "", nil, false
	}
	// The value is decoded as when the log is loaded: it is applied to an empty stored group, and fills its partitions and
	// its missing topics.
	s := storedShare{keys: map[storedShareKey]struct{}{}}
	if value != nil {
		if err := s.add(storedShareKey{recordType: k.version}, value); err != nil {
			return "", nil, false
		}
	}
	for t := range maps.Values(s.listedTopics) {
		topics = append(topics, t.name)
	}
	return string(k.group), slices.Concat(topics, s.missingTopics), true
}
