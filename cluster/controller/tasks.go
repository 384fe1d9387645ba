package controller

import "time"

// task is long work that is done in parts. After it has handled its events, a step of the loop may do one part.

type task struct {
	due    func() bool
	doPart func() error
}

// scheduler interleaves long tasks, such as moving ten thousand partitions, with each other and with the loop's other work.
// Each step of the loop does one part of at most one task. A part waits for ZooKeeper only once or twice, so other events
// do not wait long.
//
// After a part, the tasks pause for as long as it took, at most longestPause. The brokers and ZooKeeper need that time for
// the work that the part has caused. Without the pause, they would be late with everything else.
//
// The scheduler belongs to the loop.
type scheduler struct {
	inbox         *inbox
	creator       *creator       // creates new partitions; it is not among tasks, because it has priority and ignores the pauses
	znodeRequests *znodeRequests // the reassignments that old tools have requested in /admin/reassign_partitions
	tasks         []task         // they run round-robin

	nextTask         int
	postponed        bool // the last step left no time for long tasks
	creatorWentFirst bool // the creator has used its priority in the last step, so the tasks come first in the next one
	pausedUntil      time.Time
}

// longestPause limits the scheduler's pauses. They also delay the task that makes the ISR changes of leaders. That does little
// harm: a leader has already waited replica.lag.time.max.ms for the replica that it removes.
const longestPause = 50 * time.Millisecond

// doNextPart does a part of the next task that is due. begin is when the loop's step began. If the step has already taken long,
// or if requests have arrived since, the tasks wait for the next step. They never wait for two steps in a row.
func (s *scheduler) doNextPart(begin time.Time) error {
	if s.postponed { // the tasks have waited in the last step, so they run in this one
		s.postponed = false
	} else if time.Since(begin) > stepTime || s.inbox.hasRequests() {
		s.postponed = true
		return nil
	}
	if s.creator.due() && !s.creatorWentFirst { // clients wait for new partitions, so these come first in every second step
		s.creatorWentFirst = true
		return s.creator.createPartitionStates()
	}
	s.creatorWentFirst = false
	if task, found := s.takeDueTask(); found {
		partBegan := time.Now()
		err := task.doPart()
		s.pause(min(time.Since(partBegan), longestPause))
		return err
	}
	// The creator also gets each step that the tasks do not use. Its method does nothing if no partition is new.
	return s.creator.createPartitionStates()
}

// takeDueTask returns the next task that has work, in round-robin order. During a pause it finds none.
func (s *scheduler) takeDueTask() (_ task, found bool) {
	if s.paused() {
		return task{}, false
	}
	for range s.tasks {
		candidate := s.tasks[s.nextTask]
		s.nextTask = (s.nextTask + 1) % len(s.tasks)
		if candidate.due() {
			return candidate, true
		}
	}
	return task{}, false
}

func (s *scheduler) paused() bool { return time.Now().Before(s.pausedUntil) }

// pause pauses the long tasks for d. Then a timer wakes the loop.
func (s *scheduler) pause(d time.Duration) {
	s.pausedUntil = time.Now().Add(d)
	time.AfterFunc(d, s.wake)
}

func (s *scheduler) wake() { s.inbox.put(func(e *events) { e.tasks = true }) }

// schedule wakes the loop for another step if a task has work left.
func (s *scheduler) schedule() {
	if s.creator.due() {
		s.wake()
		return
	}
	if s.paused() {
		return // the timer of the pause wakes the loop
	}
	// Each step ends by removing the finished reassignments from /admin/reassign_partitions. If that removal is due, the loop needs a
	// step even if no task is due.
	due := s.znodeRequests.needsWakeUp()
	for _, task := range s.tasks {
		due = due || task.due()
	}
	if due {
		s.wake()
	}
}
