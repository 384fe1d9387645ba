package assignor

// This file places the replicas of a streams group's tasks on its members. A replica is the active task, or one of its
// standbys. Its holder is the member that has it. No process gets two replicas of one task.

// sticky is the state of one run of Sticky.
type sticky struct {
	*processes // counts the replicas of each member, and finds the least loaded one

	// A table of the type owners has one slot for each task, with the index of a member, or nobody. In both lists, the first table
	// has the active tasks, and the others have the standbys.
	previous []owners
	holders  []owners // the new assignment

	// With 10 replicas for 4 members, quota is 2, and extrasLeft begins at 2: two members are allowed to have a third replica.
	total      int32 // the number of replicas that are placed or being placed
	quota      int32 // total divided by the number of members, rounded down
	extrasLeft int32 // how many more members may reach quota+1; it can be negative if a member had to be overloaded

	// dealt has the replicas that went to a member that lacks their state. Moving them again loses nothing.
	dealt []dealtReplica
}

type dealtReplica struct {
	task Partition
	slot *int32 // in sticky.holders
}

// placeReplicas assigns perTask further replicas of each task. taskCounts has the number of tasks of each subtopology.
func (s *sticky) placeReplicas(tasks []Partition, taskCounts []int32, perTask int) {
	for range perTask {
		s.holders = append(s.holders, newOwners(taskCounts))
	}
	s.raiseQuota(int32(len(tasks) * perTask))
	s.dealt = nil
	// Go through the tasks by partition number (Index). If a member cannot keep all its previous tasks, it thus loses the high
	// partitions of each subtopology, instead of whole subtopologies.
	byIndex := sortedByIndex(tasks)
	s.keepNear(byIndex, func(holder int32) int32 { return holder }) // first try the previous holder itself
	s.keepNear(byIndex, s.leastInProcessOf)                         // then the least loaded member of its process
	// Hand out the rest.
	for _, t := range tasks {
		for freeSlot(s.holders, t) != nil {
			s.deal(t)
		}
	}
}

// raiseQuota updates total, quota and extrasLeft for the given number of additional replicas.
func (s *sticky) raiseQuota(added int32) {
	members := int32(len(s.members))
	s.total += added
	s.quota = s.total / members
	s.extrasLeft = s.total % members
	for _, n := range s.counts {
		if n > s.quota { // this member already has one of the extras
			s.extrasLeft--
		}
	}
}

// hasRoom reports whether a member can take another replica without making the counts uneven.
func (s *sticky) hasRoom(member int32) bool {
	return s.counts[member] < s.quota || (s.counts[member] == s.quota && s.extrasLeft > 0)
}

// keepNear tries to place the tasks near their previous holders. choose maps a previous holder to the member that should get
// the task. That member gets it if it has room and its process has no replica yet.
func (s *sticky) keepNear(tasks []Partition, choose func(holder int32) int32) {
	for _, table := range s.previous {
		for _, t := range tasks {
			holder := *table.slot(t)
			slot := freeSlot(s.holders, t)
			if holder == nobody || slot == nil {
				continue
			}
			if m := choose(holder); s.hasRoom(m) && s.lacks(s.processOf(m), t) {
				s.give(m, slot)
			}
		}
	}
}

// freeSlot returns the task's slot in the first table where the task has no holder, or nil.
func freeSlot(tables []owners, t Partition) *int32 {
	for _, table := range tables {
		if slot := table.slot(t); *slot == nobody {
			return slot
		}
	}
	return nil
}

// lacks reports whether a process has no replica of a task.
func (s *sticky) lacks(process int32, t Partition) bool {
	for _, table := range s.holders {
		if m := *table.slot(t); m != nobody && s.processOf(m) == process {
			return false
		}
	}
	return true
}

// give makes a member the holder in a slot, and counts the replica.
func (s *sticky) give(member int32, slot *int32) {
	*slot = member
	s.add(member, 1)
	if s.counts[member] > s.quota {
		s.extrasLeft--
	}
}

// deal gives one replica of a task to the least loaded member whose process lacks it. If that member has no room, deal first
// tries two alternatives.
func (s *sticky) deal(t Partition) {
	slot := freeSlot(s.holders, t)
	m := s.least(func(process int32) bool { return s.lacks(process, t) })
	if !s.hasRoom(m) { // each member with room is in a process that has the task already
		// Prefer a previous holder even if it exceeds its quota, because it has the state.
		if holder := s.previousHolder(t); holder != nobody {
			s.give(holder, slot)
			return
		}
		if swapped := s.swap(t, slot); swapped {
			return
		}
	}
	s.give(m, slot)
	s.dealt = append(s.dealt, dealtReplica{task: t, slot: slot})
}

// previousHolder returns a member that had the task, and whose process has no replica of it yet. It returns nobody if there is
// none.
func (s *sticky) previousHolder(t Partition) int32 {
	for _, table := range s.previous {
		if m := *table.slot(t); m != nobody && s.lacks(s.processOf(m), t) {
			return m
		}
	}
	return nobody
}

// swap places task t indirectly, and reports whether it succeeded. Suppose that member A has room, but its process already has
// t. Member B is full, and was dealt a replica of task u. Then A takes over u, and B gets t, so that B's count stays the same.
// swap tries each dealt replica only once.
func (s *sticky) swap(t Partition, slot *int32) bool {
	leastLoaded := s.least(func(int32) bool { return true })
	for s.hasRoom(leastLoaded) && len(s.dealt) > 0 {
		other := s.dealt[len(s.dealt)-1]
		s.dealt = s.dealt[:len(s.dealt)-1]
		formerHolder := *other.slot
		if s.lacks(s.processOf(formerHolder), t) && s.lacks(s.processOf(leastLoaded), other.task) {
			*slot = formerHolder
			s.give(leastLoaded, other.slot)
			return true
		}
	}
	return false
}

// sortedByIndex returns the tasks in a stable order by Index. It is a counting sort, which is
// faster here than comparing.
func sortedByIndex(tasks []Partition) []Partition {
	var limit int32
	for _, t := range tasks {
		limit = max(limit, t.Index+1)
	}
	// next[i] is the position for the next task with Index i. It begins as the number of tasks with a lower Index: the first loop
	// counts the tasks of each Index, and the second one adds up the counts.
	next := make([]int, limit+1)
	for _, t := range tasks {
		next[t.Index+1]++
	}
	for i := range limit {
		next[i+1] += next[i]
	}
	sorted := make([]Partition, len(tasks))
	for _, t := range tasks {
		sorted[next[t.Index]] = t
		next[t.Index]++
	}
	return sorted
}
