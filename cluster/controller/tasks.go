package controller

import "time"

// longestRest is short for a leader that waits for a change of its ISR: it has waited for the replica
// for replica.lag.time.max.ms.
const longestRest = 50 * time.Millisecond

// task is a long task.
type task struct {
	due  func() bool
	next func() error
}

// scheduler lets long tasks, such as moving ten thousand partitions, take turns with each other and with
// everything else. The loop does them in parts, and each of its steps does a part of at most one of them.
// Such a part waits for ZooKeeper once or twice, and so other events do not wait long. After it, the tasks
// rest for as long as it took, at most longestRest. The brokers and ZooKeeper need time to do what the part
// has caused, or they would handle everything else late. The scheduler belongs to the loop.
type scheduler struct {
	inbox    *inbox
	creator  *creator
	oldTools *oldRequests
	tasks    []task // in the order of their turns

	turn      int  // the next of tasks
	postponed bool // the last step left no time for long tasks
	created   bool // the last task created partitions
	restUntil time.Time
}

// next does a part of the task whose turn it is. The step has begun at begin. If it has
// already taken long, or if requests have arrived since, the tasks wait for the next one.
func (s *scheduler) next(begin time.Time) error {
	s.postponed = !s.postponed && (time.Since(begin) > stepTime || s.inbox.hasRequests())
	if s.postponed {
		return nil
	}
	if s.creator.due() && !s.created { // clients wait for new partitions, so these get every second turn
		s.created = true
		return s.creator.createPartitionStates()
	}
	s.created = false
	if s.resting() {
		return s.creator.createPartitionStates()
	}
	for range s.tasks {
		task := s.tasks[s.turn]
		s.turn = (s.turn + 1) % len(s.tasks)
		if task.due() {
			begin := time.Now()
			err := task.next()
			s.rest(min(time.Since(begin), longestRest))
			return err
		}
	}
	return s.creator.createPartitionStates()
}

func (s *scheduler) resting() bool { return time.Now().Before(s.restUntil) }

// rest lets the long tasks rest. After that, the loop continues them.
func (s *scheduler) rest(d time.Duration) {
	s.restUntil = time.Now().Add(d)
	time.AfterFunc(d, s.wake)
}

func (s *scheduler) wake() { s.inbox.put(func(e *events) { e.tasks = true }) }

// schedule lets the loop continue the tasks after other events.
func (s *scheduler) schedule() {
	if s.creator.due() {
		s.wake()
		return
	}
	if s.resting() {
		return // the end of the rest wakes them
	}
	due := s.oldTools.changed && !s.oldTools.planned
	for _, task := range s.tasks {
		due = due || task.due()
	}
	if due {
		s.wake()
	}
}
