package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/group/internal/assignor"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// endpointTable tells the instances of a Kafka Streams application which instance serves which partitions. They need that for
// interactive queries. An endpoint is the host and port of an instance. The table lists each endpoint once, with the partitions
// in the targets of the members at that endpoint. It is immutable.
//
// Kafka lists the current assignments instead, which lack the tasks that are moving. Kafka Streams
// derives a topic's partition count from this table, and with gaps it sends queries to the wrong
// instance. The targets have no gaps.
type endpointTable struct {
	// epoch identifies the table, and members send it back in their heartbeats. It is the epoch of the targets, so it stays the
	// same if the group moves to another coordinator. It is 0 in noEndpoints.
	epoch   int32
	encoded []byte // the table as in a response; encoded once, because all members get it after each assignment
	// position is where the group's journal ended when the table was made. A response with this table waits until the journal is
	// durable up to there, because those records contain the targets.
	position journalPosition
}

// noEndpoints is the table of a group in which no member has an endpoint.
var noEndpoints = &endpointTable{encoded: appendEmptyArray(nil)}

// isKnownTo reports whether the sender of a heartbeat already has this table.
func (t *endpointTable) isKnownTo(r *StreamsHeartbeatRequest) bool {
	if r.EndpointEpoch != t.epoch {
		return false
	}
	if r.Epoch == joinEpoch {
		// The member is joining. Its EndpointEpoch proves nothing, because it may come from a deleted group of the same name.
		// Such a member is sure to know only the empty table, with which every member begins.
		return t == noEndpoints
	}
	return true
}

// setEndpoints sets the table for the present targets. encoded is nil if no member has an endpoint.
func (s *streamsMembership) setEndpoints(encoded []byte) {
	if encoded == nil {
		s.endpoints = noEndpoints
	} else {
		s.endpoints = &endpointTable{epoch: s.members.targetEpoch, encoded: encoded, position: s.journal.end()}
	}
}

// currentEndpoints returns the table. The log does not contain the table, so after a load of the group, currentEndpoints rebuilds it
// from the targets. It returns nil until the targets have reached the group's epoch, because older targets can lack the tasks of a
// member that has left.
func (s *streamsMembership) currentEndpoints() *endpointTable {
	if s.endpoints == nil && s.epoch == s.members.targetEpoch {
		job := s.newJob()              // a job normally computes new targets; here it only supplies the present ones in the assignor's form
		targets := job.input().Members // for each member, the tasks that it is to have
		s.setEndpoints(job.encodeEndpoints(targets))
	}
	return s.endpoints
}

// encodeEndpoints encodes the table, sorted by endpoint. It returns nil if no member has an
// endpoint. targets[i] is the target of j.members[i]. The assignor calls a member a Thread, and a task a Partition.
func (j *streamsJob) encodeEndpoints(targets []assignor.Thread) []byte {
	type instanceTasks struct{ active, standby []assignor.Partition }
	merged := map[Endpoint]instanceTasks{}
	for i := range j.members {
		if endpoint := j.members[i].endpoint; endpoint != nil {
			instance := merged[*endpoint]
			instance.active = append(instance.active, targets[i].Active...)
			instance.standby = append(instance.standby, targets[i].Standby...)
			merged[*endpoint] = instance
		}
	}
	if len(merged) == 0 {
		return nil
	}
	byAddress := func(a, b Endpoint) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Port, b.Port)) }
	const flexible = true // the encoding of KIP-482
	b := wire.AppendArrayLen(nil, len(merged), flexible)
	var inputs []TopicPartitions
	for _, endpoint := range slices.SortedFunc(maps.Keys(merged), byAddress) {
		b = appendEndpoint(b, endpoint)
		for _, tasks := range [...][]assignor.Partition{merged[endpoint].active, merged[endpoint].standby} {
			inputs = j.appendInputs(inputs[:0], tasks)
			b = wire.AppendArrayLen(b, len(inputs), flexible)
			for _, topic := range inputs {
				b = wire.AppendString(b, topic.Name, flexible)
				b = wire.AppendInt32s(b, topic.Partitions, flexible)
				b = endStruct(b)
			}
		}
		b = endStruct(b)
	}
	return b
}

// appendInputs sorts tasks, and appends the partitions that they read. The assignor represents a task as a Partition, whose Topic
// is the index of the subtopology, and whose Index is the task's number.
func (j *streamsJob) appendInputs(list []TopicPartitions, tasks []assignor.Partition) []TopicPartitions {
	slices.SortFunc(tasks, assignor.Partition.Compare)
	taskNumbers := make([]int32, len(tasks))
	for i := range tasks {
		taskNumbers[i] = tasks[i].Index
	}
	// Each round handles tasks[start:end], the tasks of one subtopology.
	for start := 0; start < len(tasks); {
		subtopology := tasks[start].Topic
		end := start + 1
		for end < len(tasks) && tasks[end].Topic == subtopology {
			end++
		}
		if subtopology != unknownSubtopology { // only a damaged log has an unknown one
			list = j.appendSubtopologyInputs(list, subtopology, taskNumbers[start:end])
		}
		start = end
	}
	return list
}

// appendSubtopologyInputs appends the partitions that some tasks of one subtopology read. taskNumbers is sorted. Task n reads
// partition n of each input topic that has one.
func (j *streamsJob) appendSubtopologyInputs(list []TopicPartitions, subtopology int32, taskNumbers []int32) []TopicPartitions {
	for name := range j.topology.Subtopologies[subtopology].Inputs() {
		numPartitions := j.layout.Partitions[name]
		// The first n numbers are below numPartitions. For the tasks 0, 2, 5 and a topic with 4 partitions, n is 2.
		if n, _ := slices.BinarySearch(taskNumbers, numPartitions); n > 0 {
			list = append(list, TopicPartitions{Name: name, Partitions: taskNumbers[:n]})
		}
	}
	return list
}
