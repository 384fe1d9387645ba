package zkmeta

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file encodes and decodes a topic's znode. This one has a partition that moves from the brokers 1 and 2 to 1 and 3:
//
//	{"version":3,"topic_id":"...","partitions":{"0":[1,3,2]},"adding_replicas":{"0":[3]},"removing_replicas":{"0":[2]}}

// Encode returns the node's data in version 3.
func (t TopicAssignment) Encode() ([]byte, error) {
	if err := t.validate(); err != nil {
		return nil, fmt.Errorf("topic assignment: %w", err)
	}
	return t.encodeUnchecked(), nil
}

// encodeUnchecked is Encode without validation. The controller uses it to write back an assignment
// that it has read, which other software may have written.
//
// A topic may have ten thousand partitions, and the controller does nothing else while it
// encodes them. So this code does not use encoding/json, which takes several times as long.
func (t TopicAssignment) encodeUnchecked() []byte {
	var partitions, adding, removing []byte
	for _, p := range slices.Sorted(maps.Keys(t.Partitions)) {
		r := t.Partitions[p]
		partitions = appendReplicas(partitions, p, r.Replicas)
		if len(r.Adding) > 0 {
			adding = appendReplicas(adding, p, r.Adding)
		}
		if len(r.Removing) > 0 {
			removing = appendReplicas(removing, p, r.Removing)
		}
	}
	id := ""
	if !t.ID.IsZero() {
		id = `"topic_id":"` + t.ID.String() + `",`
	}
	return slices.Concat([]byte(`{"version":3,`+id+`"partitions":{`), partitions,
		[]byte(`},"adding_replicas":{`), adding, []byte(`},"removing_replicas":{`), removing, []byte(`}}`))
}

func appendReplicas(members []byte, partition int32, replicas []int32) []byte {
	if len(members) > 0 {
		members = append(members, ',')
	}
	members = append(members, '"')
	members = strconv.AppendInt(members, int64(partition), 10)
	members = append(members, `":[`...)
	for i, id := range replicas {
		if i > 0 {
			members = append(members, ',')
		}
		members = strconv.AppendInt(members, int64(id), 10)
	}
	return append(members, ']')
}

// DecodeTopicAssignment reads the data of /brokers/topics/<topic>. Like Kafka's reader it
// checks the keys and not the version. Version 1 has only partitions, version 2 (Kafka 2.4)
// adds the replicas of reassignments, version 3 (Kafka 2.8) adds the topic id. The error is
// a *MalformedError.
func DecodeTopicAssignment(topic string, data []byte) (TopicAssignment, error) {
	return decode(TopicPath(topic), data, readTopicAssignment)
}

func readTopicAssignment(r reader) (t TopicAssignment) {
	if id := fieldOr(r, "topic_id", ""); id != "" {
		parsed, err := protocol.ParseTopicID(id)
		r.fail(err)
		t.ID = parsed
	}
	adding := r.nested(fieldOr[object](r, "adding_replicas", nil))
	removing := r.nested(fieldOr[object](r, "removing_replicas", nil))
	if len(adding.object)+len(removing.object) == 0 { // without a reassignment, try the fast decoder first
		t.Partitions = plainPartitions(r.object["partitions"])
	}
	if t.Partitions == nil {
		t.Partitions = readPartitions(r, adding, removing)
	}
	return t
}

// readPartitions is the general decoder of the partitions. adding and removing map partitions to lists of replicas.
func readPartitions(r, adding, removing reader) map[int32]ReplicaAssignment {
	partitions := r.nested(field[object](r, "partitions"))
	assignments := make(map[int32]ReplicaAssignment, len(partitions.object))
	for key := range partitions.object {
		p, err := strconv.ParseInt(key, 10, 32)
		if err != nil || p < 0 {
			r.failf("partition %q is not a number", key)
		}
		if _, twice := assignments[int32(p)]; twice {
			r.failf("partition %d appears twice", p)
		}
		assignments[int32(p)] = ReplicaAssignment{
			Replicas: partitions.ids(key),
			Adding:   adding.optionalIDs(key),
			Removing: removing.optionalIDs(key),
		}
	}
	return assignments
}

// plainPartitions decodes valid JSON such as {"0":[1,2],"1":[2,1]}, which is how brokers write replicas. It returns nil for
// everything else. It exists for speed: each broker reads all topics at its start, and readPartitions allocates far more.
func plainPartitions(raw []byte) map[int32]ReplicaAssignment {
	rest, ok := bytes.CutPrefix(raw, []byte(`{"`))
	if !ok {
		return nil
	}
	assignments := make(map[int32]ReplicaAssignment, bytes.Count(rest, []byte("[")))
	for {
		// If rest is `0":[1,2],"1":[2,1]}`, then key is `0`, and after[:end] is `[1,2]`. The next rest is `1":[2,1]}`.
		key, after, _ := bytes.Cut(rest, []byte(`":`))
		end := bytes.IndexByte(after, ']') + 1
		p, isNumber := plainInt32(key)
		replicas, isList := plainInt32s(after[:end])
		_, twice := assignments[p]
		if !isNumber || p < 0 || !isList || twice {
			return nil
		}
		assignments[p] = ReplicaAssignment{Replicas: replicas}
		rest, ok = bytes.CutPrefix(after[end:], []byte(`,"`))
		if string(rest) == "}" { // after the last partition there is no comma to cut, and only the closing brace is left
			return assignments
		}
		if !ok {
			return nil
		}
	}
}
