package group

import (
	"cmp"
	"iter"
	"slices"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// SubtopologyTasks are some tasks of a subtopology.
type SubtopologyTasks struct {
	Subtopology string
	Partitions  []int32
}

// StreamsTasks are the tasks of a member.
type StreamsTasks struct{ Active, Standby []SubtopologyTasks }

// taskRole says what a member does with a task.
type taskRole int8

const (
	active  taskRole = iota // the member processes the task's records
	standby                 // the member replicates the task's state
)

// taskID names a task: the work of a subtopology on one partition of its inputs.
type taskID struct {
	subtopology string
	partition   int32
}

// task is what a member of a streams group is assigned. The same taskID in the other role counts as a different task.
type task struct {
	taskID
	role taskRole
}

// compare sorts tasks by role, with the active ones first, and then by subtopology and partition.
func (t task) compare(u task) int {
	switch {
	case t.role != u.role:
		return cmp.Compare(t.role, u.role)
	case t.subtopology != u.subtopology:
		return topology.CompareIDs(t.subtopology, u.subtopology)
	}
	return cmp.Compare(t.partition, u.partition)
}

// number and withNumber let the generic code for items read and replace the partition.
func (t task) number() int32           { return t.partition }
func (t task) withNumber(n int32) task { return task{taskID{t.subtopology, n}, t.role} }

type (
	memberTask = assignedItem[task] // a whole task with its role (in the field id), and the epoch since which the member has it
	taskSet    = assignmentOf[task] // a slice of memberTask, sorted by task.compare
)

// inRole returns the tasks that have the given role.
func inRole(tasks taskSet, role taskRole) taskSet {
	compareRole := func(t memberTask, role taskRole) int { return cmp.Compare(t.id.role, role) }
	firstStandby, _ := slices.BinarySearchFunc(tasks, standby, compareRole)
	if role == active {
		return tasks[:firstStandby]
	}
	return tasks[firstStandby:]
}

// bySubtopology groups tasks for a response.
func bySubtopology(tasks taskSet) StreamsTasks {
	chunks := make([]SubtopologyTasks, 0, tasks.chunkCount())
	actives := 0
	for first, partitions := range tasks.numbersByChunk() {
		chunks = append(chunks, SubtopologyTasks{first.subtopology, partitions})
		if first.role == active {
			actives++
		}
	}
	return StreamsTasks{Active: chunks[:actives:actives], Standby: chunks[actives:]}
}

// all iterates over the active tasks, and then over the standby tasks.
func (s *StreamsTasks) all() iter.Seq[task] {
	return func(yield func(task) bool) {
		listsByRole := [...][]SubtopologyTasks{active: s.Active, standby: s.Standby}
		for role, list := range listsByRole {
			for _, chunk := range list {
				for _, partition := range chunk.Partitions {
					if !yield(task{taskID{chunk.Subtopology, partition}, taskRole(role)}) {
						return
					}
				}
			}
		}
	}
}

// count returns how many tasks there are.
func (s *StreamsTasks) count() (n int) {
	for range s.all() {
		n++
	}
	return n
}

// heldTasks has the holders of each task: the members that are assigned the task, or have yet to give it up.
type heldTasks struct{ holders map[taskID][]taskHolder }

type taskHolder struct {
	member *streamsMember
	role   taskRole
}

// isActive reports whether any member has a task as an active one.
func (h *heldTasks) isActive(id taskID) bool {
	return slices.ContainsFunc(h.holders[id], func(holder taskHolder) bool { return holder.role == active })
}

// The following methods implement the interface named owners. Through it, the code that moves members towards their target assignments
// keeps heldTasks up to date, and asks whether a task is free.

// availableTo reports whether m is allowed to get the task. Only one member of the group may have a task as
// active. Only one member of a process may have the task in any role, because the members of a
// process share one state directory.
func (h *heldTasks) availableTo(m *streamsMember, t task) bool {
	for _, other := range h.holders[t.taskID] {
		bothActive := other.role == active && t.role == active
		if other.member != m && (bothActive || other.member.process == m.process) {
			return false
		}
	}
	return true
}

func (h *heldTasks) hold(m *streamsMember, t task) {
	h.holders[t.taskID] = append(h.holders[t.taskID], taskHolder{m, t.role})
}

func (h *heldTasks) release(m *streamsMember, t task) {
	rest := slices.DeleteFunc(h.holders[t.taskID], func(holder taskHolder) bool { return holder == taskHolder{m, t.role} })
	if len(rest) == 0 {
		delete(h.holders, t.taskID)
	} else {
		h.holders[t.taskID] = rest
	}
}

func (h *heldTasks) reset() { h.holders = map[taskID][]taskHolder{} }
