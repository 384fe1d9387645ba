package replica

import (
	"sync"
	"time"
)

// This file runs the changes of one controller request, such as new roles, on several goroutines. A change on a
// hanging disk may never end, so the request does not wait for it.
//
// Workers take the changes one by one, and the request's goroutine checks on them regularly. If a change is slow, that goroutine
// starts another worker in place of the busy one. If the disk hangs, the request gets the result of timedOut for that change, and
// the change itself goes on in the background.

// changeTimeout is how long a controller request waits for one partition before it checks
// whether the disk hangs.
const changeTimeout = time.Second

// usualChangeTime is the longest time that a change takes unless the disk hangs or is
// overloaded. A change that takes longer no longer counts against the limit of concurrent
// changes.
const usualChangeTime = 100 * time.Millisecond

// partitionChanges describes n changes, numbered from 0. Each of them can hang.
type partitionChanges struct {
	n       int
	workers int // how many changes run at once, without the slow ones
	do      func(i int) error
	// hangs reports whether the disk of a change hangs. It is called with isOverdue false before the change,
	// and with isOverdue true when the change has run for changeTimeout.
	hangs        func(i int, isOverdue bool) bool
	timedOut     func(i int) error      // returns the result for a change that hangs
	finishedLate func(i int, err error) // is called when a change that hung has ended after all
}

// run makes the changes, several at a time, and returns the result of each. It does not wait
// for changes that hang; they continue in the background.
func (c partitionChanges) run() []error {
	if c.n == 0 {
		return nil
	}
	r := &changeRun{
		partitionChanges: c,
		errs:             make([]error, c.n),
		done:             make(chan struct{}),
		running:          map[int]runningChange{},
	}
	for range min(c.n, c.workers) {
		go r.work()
	}
	ticker := time.NewTicker(usualChangeTime / 4) // often enough to notice a slow change soon after it has become one
	defer ticker.Stop()
	for {
		select {
		case <-r.done:
			return r.errs
		case <-ticker.C:
			for _, i := range r.replaceSlowWorkers() {
				r.giveUpIfHanging(i)
			}
		}
	}
}

// changeRun is one call of partitionChanges.run. A few workers make the changes, and the caller watches them.
type changeRun struct {
	partitionChanges
	done chan struct{} // closed when every change has a result

	mu       sync.Mutex
	next     int                   // the first change that no worker has taken
	running  map[int]runningChange // the changes in progress whose results the caller still waits for
	errs     []error
	finished int // the number of results in errs
}

type runningChange struct {
	begin time.Time
	slow  bool // another worker has replaced the one that makes this change
}

// work makes one change after the other. It returns when none is left, or after a slow change, because another worker has
// taken its place by then.
func (r *changeRun) work() {
	for {
		i, ok := r.take()
		if !ok {
			return
		}
		const isOverdue = false
		if r.hangs(i, isOverdue) { // the disk is known to hang, so do not wait for the change at all
			err := r.timedOut(i)
			go func() {
				lateErr := r.do(i)
				r.finishedLate(i, lateErr)
			}()
			r.finish(i, err)
			continue
		}
		r.begin(i)
		err := r.do(i)
		change, awaited := r.end(i)
		if !awaited { // giveUpIfHanging has given up on the change, and has stored a result for it
			r.finishedLate(i, err)
			return
		}
		r.finish(i, err)
		if change.slow {
			return
		}
	}
}

// take returns the next change. ok is false if none is left.
func (r *changeRun) take() (i int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i = r.next
	r.next++
	return i, i < r.n
}

func (r *changeRun) begin(i int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[i] = runningChange{begin: time.Now()}
}

// end removes a change from r.running. Both the change's worker and giveUpIfHanging can call it. awaited is true only for the
// first of the two callers, which must then call finish.
func (r *changeRun) end(i int) (change runningChange, awaited bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change, awaited = r.running[i]
	delete(r.running, i)
	return change, awaited
}

func (r *changeRun) finish(i int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs[i] = err
	r.finished++
	if r.finished == r.n {
		close(r.done)
	}
}

// replaceSlowWorkers starts a worker for each change that has exceeded usualChangeTime. It returns the
// changes that have exceeded changeTimeout.
func (r *changeRun) replaceSlowWorkers() (overdue []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, change := range r.running {
		took := time.Since(change.begin)
		if took >= usualChangeTime && !change.slow {
			r.running[i] = runningChange{begin: change.begin, slow: true}
			go r.work()
		}
		if took >= changeTimeout {
			overdue = append(overdue, i)
		}
	}
	return overdue
}

// giveUpIfHanging stops waiting for an overdue change if its disk hangs.
func (r *changeRun) giveUpIfHanging(i int) {
	const isOverdue = true
	if !r.hangs(i, isOverdue) {
		return
	}
	if _, awaited := r.end(i); awaited {
		r.finish(i, r.timedOut(i))
	}
}
