package group

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file checks a topology, and computes its layout. A "record" here is one of the group's records in __consumer_offsets,
// whose size is limited.

// checkedTopology is a sorted, valid topology with tables for lookups. It is immutable.
type checkedTopology struct {
	*topology.Topology
	value   []byte           // the value of its record; equal topologies have equal values
	topics  []string         // sorted
	indexes map[string]int   // by id: the subtopology's index in Subtopologies
	readers map[string][]int // by topic: the indexes of the subtopologies that read it
	memory  memorySize       // its memory, including one topicLayout
}

// checkTopology sorts and checks a topology. recordLimit is the largest allowed size of its record.
// known is a topology that was checked before, or nil; if t equals it, known is returned without
// another check. The error wraps kerr.StreamsInvalidTopology.
func checkTopology(t *topology.Topology, known *checkedTopology, recordLimit int) (*checkedTopology, error) {
	t.Sort()
	value := encodeTopology(t)
	if known != nil && bytes.Equal(value, known.value) {
		return known, nil
	}
	if len(value) > recordLimit {
		return nil, errRecordTooLarge("The topology has", len(value), recordLimit)
	}
	if err := t.Check(); err != nil {
		return nil, err
	}
	c := &checkedTopology{Topology: t, value: value, topics: t.Topics(), readers: t.Readers(), indexes: map[string]int{}}
	for i := range t.Subtopologies {
		c.indexes[t.Subtopologies[i].ID] = i
	}
	// Estimate the memory from the size of the record, plus a fixed amount for each topic and each subtopology.
	c.memory = topologyByteFactor*memorySize(len(value)) + topologyTopicBytes*memorySize(len(c.topics)) +
		subtopologyBytes*memorySize(len(t.Subtopologies))
	return c, nil
}

func errRecordTooLarge(subject string, size, limit int) error {
	return apierror.New(kerr.StreamsInvalidTopology,
		"%s %d bytes, but max.message.bytes of __consumer_offsets leaves room for %d.", subject, size, limit)
}

func (t *checkedTopology) usesTopic(topic string) bool {
	_, found := slices.BinarySearch(t.topics, topic)
	return found
}

// topicLayout has the tasks and internal topics of a topology, given the topics of one snapshot of
// the cluster. It is immutable.
type topicLayout struct {
	*topology.Layout
	hash int64 // of the ids, names and partition counts of the topology's topics; it shows when the layout is out of date
	// errTooLarge is set if the topology exceeds a limit with these topics. The first member of a group is refused with this error.
	// A group that has members already gets the same text in Layout.Problem, which says why the tasks cannot run.
	errTooLarge error
}

// layOut computes the tasks and internal topics. recordLimit is the largest allowed size of a
// member's record.
func (t *checkedTopology) layOut(snapshot *cluster.Snapshot, recordLimit int) *topicLayout {
	l := &topicLayout{}
	l.hash, _ = hashTopics(snapshot, slices.Values(t.topics))
	// Resolve fails for a topology that is too large or invalid. This one is known to be valid.
	l.Layout, l.errTooLarge = topology.Resolve(t.Topology, func(name string) (int32, bool) {
		_, partitions, exists := assignableTopic(snapshot, name)
		return partitions, exists
	})
	if l.errTooLarge == nil {
		l.errTooLarge = t.checkAssignmentRecordSize(l.Tasks, recordLimit)
	}
	if l.errTooLarge != nil {
		l.Layout = &topology.Layout{Problem: &topology.Status{Code: topology.IncorrectlyPartitionedTopics, Detail: l.errTooLarge.Error()}}
	}
	return l
}

// checkAssignmentRecordSize checks that the record with a member's current assignment could be written, even if that member had all tasks.
// tasks has the number of tasks of each subtopology.
func (t *checkedTopology) checkAssignmentRecordSize(tasks []int32, recordLimit int) error {
	const (
		lists   = 4  // a subtopology can be in four lists at once: active and standby, each assigned and revoking
		perList = 12 // bytes for a subtopology in a list, without its id
		perTask = 8  // bytes for a task, which is in only one list
	)
	size := 0
	for i, n := range tasks {
		size += lists*(perList+len(t.Subtopologies[i].ID)) + perTask*int(n)
	}
	if size > recordLimit {
		return errRecordTooLarge("The tasks of one member can have", size, recordLimit)
	}
	return nil
}

// ready reports whether the tasks can run.
func (l *topicLayout) ready() bool { return l.Problem == nil }

// maxTasks returns an upper bound of the number of active and standby tasks, for the estimate of a group's memory. standbys is
// the number of standby tasks for each active task.
//
// A task counts once for each of its input partitions. The estimate then also covers the endpointTable, which tells the members
// where each input partition is served.
func (l *topicLayout) maxTasks(standbys int) int { return l.InputPartitions * (1 + standbys) }

// awaitsRestore reports whether a missing internal topic may still come back, because the cluster was restored from a backup that
// lacks it. Creating an empty topic in its place would lose the state of the application.
func (l *topicLayout) awaitsRestore(env *Environment) bool {
	return env.MayReturn != nil && slices.ContainsFunc(l.Missing, func(t topology.Topic) bool { return env.MayReturn(t.Name) })
}

// creatable returns the internal topics that should be created now.
func (l *topicLayout) creatable(env *Environment) []topology.Topic {
	if l.awaitsRestore(env) {
		return nil
	}
	return l.Missing
}

// problemWithRestoreHint returns l.Problem, which must not be nil. It adds an explanation if topics wait for a restore.
func (l *topicLayout) problemWithRestoreHint(env *Environment) topology.Status {
	problem := *l.Problem
	if l.awaitsRestore(env) {
		problem.Detail += "; They are not created, because brokers have logs of one that a restore may bring back. " +
			"See gracchus restore --pending."
	}
	return problem
}
