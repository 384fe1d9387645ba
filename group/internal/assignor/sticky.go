package assignor

import (
	"math/rand/v2"
	"slices"
)

// Application is what the sticky assignor knows of a streams group. A task is a Partition whose Topic is the index of
// its subtopology.
type Application struct {
	Tasks    []int32 // the number of tasks of each subtopology
	Stateful []bool  // for each subtopology, whether it has state; only then does it have standby tasks
	Standbys int     // how many standby tasks each stateful task should have
	Members  []Thread
}

// Thread is a member of an Application.
type Thread struct {
	Process int32 // processes are numbered from 0, without a gap
	// Active and Standby are the tasks of its previous assignment. They may have tasks that no longer exist. Topic is then
	// still a valid index, or is negative if the whole subtopology is unknown.
	Active, Standby []Partition
}

// Sticky returns the sorted active and standby tasks of each member. It tries to leave each task
// where its state already is.
//
// The members' numbers of active tasks differ by at most one. A task goes to the first of these
// that has room:
//
//  1. the member that had it as an active task;
//  2. a member that had it as a standby;
//  3. another member in the process of one of those;
//  4. the least loaded process.
//
// Standby tasks are placed by the same rule, so that the members' totals of active and standby tasks become even. No process
// gets two replicas of a task, so with too few processes there are fewer standby tasks.
func Sticky(a *Application) (active, standby [][]Partition) {
	if len(a.Members) == 0 {
		return nil, nil
	}
	s := &sticky{processes: newProcesses(a.Members), previous: previousHolders(a)}
	taskCounts := a.Tasks
	total := 0
	for _, n := range taskCounts {
		total += int(n)
	}
	const withState, withoutState = true, false
	tasks := a.appendTasks(make([]Partition, 0, total), withState) // stateful tasks come first, so that they are spread evenly
	statefulCount := len(tasks)
	tasks = a.appendTasks(tasks, withoutState)

	// A "replica" of a task is the active task or one of its standbys. For each replica per task, placeReplicas appends a table to
	// s.holders. Such a table, of the type owners, has one slot for each task, with the member that holds the replica.
	const activesPerTask = 1
	s.placeReplicas(tasks, taskCounts, activesPerTask)

	otherProcesses := len(s.byProcess) - 1 // all but the one that has the active task
	if standbysPerTask := min(a.Standbys, otherProcesses); standbysPerTask > 0 {
		stateful := tasks[:statefulCount]
		shuffle(stateful)
		s.placeReplicas(stateful, taskCounts, standbysPerTask)
	}

	activeTable, standbyTables := s.holders[0], s.holders[1:]
	standby = make([][]Partition, len(a.Members))
	for _, table := range standbyTables {
		for m, held := range table.byMember(len(a.Members)) {
			standby[m] = append(held, standby[m]...)
			slices.SortFunc(standby[m], Partition.Compare)
		}
	}
	return activeTable.byMember(len(a.Members)), standby
}

// shuffle mixes the tasks that get standbys. In their original order, all standbys of one member's tasks would go to the same other
// member, which could not take them all over.
func shuffle(tasks []Partition) {
	random := rand.New(rand.NewPCG(1, 1)) // a fixed seed, so that the same group always gets the same result
	random.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
}

// appendTasks appends the tasks of the stateful subtopologies, or of the others.
func (a *Application) appendTasks(list []Partition, stateful bool) []Partition {
	for subtopology, n := range a.Tasks {
		if a.Stateful[subtopology] != stateful {
			continue
		}
		for i := range n {
			list = append(list, Partition{int32(subtopology), i})
		}
	}
	return list
}

// previousHolders returns the members that had each task. The first table has the holders of active
// tasks, and the other tables have the holders of standbys.
func previousHolders(a *Application) []owners {
	// Even if no standbys are wanted now, one table remembers the previous ones: their members have the tasks' state.
	holders := make([]owners, 1+max(a.Standbys, 1))
	for i := range holders {
		holders[i] = newOwners(a.Tasks)
	}
	record := func(tables []owners, member int, tasks []Partition) {
		for _, t := range tasks {
			subtopology := t.Topic
			if subtopology < 0 || t.Index < 0 || t.Index >= a.Tasks[subtopology] { // the task does not exist
				continue
			}
			if free := freeSlot(tables, t); free != nil { // the task's slot in the first table that has no holder for it yet
				*free = int32(member)
			}
		}
	}
	for m := range a.Members {
		record(holders[:1], m, a.Members[m].Active)
		record(holders[1:], m, a.Members[m].Standby)
	}
	return holders
}
