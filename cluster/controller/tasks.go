package controller

import "time"

// This file lets long tasks, such as moving ten thousand partitions, take turns with each other and with
// everything else. The loop does them in parts, and each of its steps does a part of at most one of them.
// Such a part waits for ZooKeeper once or twice, and so other events do not wait long. After it, the tasks
// rest for as long as it took, at most longestRest. The brokers and ZooKeeper need time to do what the part
// has caused, or they would handle everything else late.

// longestRest is short for a leader that waits for a change of its ISR: it has waited for the replica
// for replica.lag.time.max.ms.
const longestRest = 50 * time.Millisecond

// task is a long task.
type task struct {
	due  func(*term) bool
	next func(*term) error
}

// longTasks are in the order of their turns.
var longTasks = [...]task{
	{(*term).isrChangesWait, (*term).changeISRs},
	{(*term).oldRequestsWait, (*term).startOldRequests},
	{(*term).movesDue, (*term).continueMoves},
	{(*term).endsDue, (*term).endMoves},
	{(*term).leadersWait, (*term).continueRebalance},
	{(*term).ownTopicsWait, (*term).readOwnAssignments},
}

func (t *term) isrChangesWait() bool { return len(t.waitingISRs) > 0 }

// continueTasks does a part of the task whose turn it is. The step has begun at begin. If it has
// already taken long, or if requests have arrived since, the tasks wait for the next one.
func (t *term) continueTasks(begin time.Time) error {
	if t.postponed = !t.postponed && (time.Since(begin) > stepTime || t.c.inbox.hasRequests()); t.postponed {
		return nil
	}
	if t.creationWaits() && !t.created { // clients wait for new partitions, so these get every second turn
		t.created = true
		return t.createPartitionStates()
	}
	t.created = false
	if t.resting() {
		return t.createPartitionStates()
	}
	for range longTasks {
		task := longTasks[t.turn]
		t.turn = (t.turn + 1) % len(longTasks)
		if task.due(t) {
			begin := time.Now()
			err := task.next(t)
			t.rest(min(time.Since(begin), longestRest))
			return err
		}
	}
	return t.createPartitionStates()
}

func (t *term) resting() bool { return time.Now().Before(t.restUntil) }

// rest lets the long tasks rest. After that, the loop continues them.
func (t *term) rest(d time.Duration) {
	t.restUntil = time.Now().Add(d)
	time.AfterFunc(d, t.wakeTasks)
}

func (t *term) wakeTasks() { t.c.inbox.put(func(e *events) { e.tasks = true }) }

// scheduleTasks lets the loop continue the tasks after other events.
func (t *term) scheduleTasks() {
	if t.creationWaits() {
		t.wakeTasks()
		return
	}
	if t.resting() {
		return // the end of the rest wakes them
	}
	due := t.oldTools.changed && !t.oldTools.planned
	for _, task := range longTasks {
		due = due || task.due(t)
	}
	if due {
		t.wakeTasks()
	}
}
