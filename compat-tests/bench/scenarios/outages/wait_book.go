package outages

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

const (
	OpProduce     = "produce"
	opConsume     = "consume"
	opCommit      = "commit"
	opTransaction = "transaction"
	opJob         = "job"
)

var Operations = []string{OpProduce, opConsume, opCommit, opTransaction, opJob}

// A lane is a series of operations on one partition or at one coordinator. A client has a lane on each broker.
type lane struct {
	client, operation string
	index             int
}

// A step is one operation of a lane. Its begin, in Unix microseconds, is also the value of its record.
type step struct {
	lane
	begin int64
}

func WaitValue(client, operation string) string { return client + " " + operation + " s" }

// Unrepaired names the value that is 1 if a wait lasted until the repair.
func Unrepaired(wait string) string { return wait + ", until the repair" }

// stalledAfter tells a wait from the pause between two operations.
const stalledAfter = 2 * jvmSlowdown * transactionPause

// waitBook keeps the longest waits of all lanes. It has no clock, and is safe for concurrent use.
type waitBook struct {
	mu     sync.Mutex
	opened time.Time
	latest map[lane]time.Time // the latest begin of a completed step
	waits  map[lane]time.Duration
	jobs   map[step]bool // whether a job is done; jobs can overtake each other, or come twice
	acked  []step        // produces
}

func newWaitBook() *waitBook {
	return &waitBook{latest: map[lane]time.Time{}, waits: map[lane]time.Duration{}, jobs: map[step]bool{}}
}

// expect adds the lanes of a client.
func (w *waitBook) expect(client string, operations ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, operation := range operations {
		for i := range runner.ClusterSize {
			w.latest[lane{client, operation, i}] = time.Time{}
		}
	}
}

// open forgets the waits so far.
func (w *waitBook) open(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.opened = now
	clear(w.waits)
}

func (w *waitBook) complete(s step, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	begin := time.UnixMicro(s.begin)
	switch s.operation {
	case OpProduce:
		w.acked = append(w.acked, s)
		job := step{lane{s.client, opJob, s.index}, s.begin}
		if !w.latest[job.lane].IsZero() && !w.jobs[job] { // a queue skips the records before its start
			w.jobs[job] = false
		}
	case opJob:
		if w.jobs[s] {
			return
		}
		w.jobs[s] = true
	case opConsume:
		if !begin.After(w.latest[s.lane]) {
			return // the consumer has gone back to its committed offset
		}
	}
	w.waits[s.lane] = max(w.waits[s.lane], now.Sub(begin))
	if begin.After(w.latest[s.lane]) {
		w.latest[s.lane] = begin
	}
}

// reached returns for each lane the time before which all steps are complete. The caller must hold mu.
func (w *waitBook) reached() map[lane]time.Time {
	all := maps.Clone(w.latest)
	for job, done := range w.jobs {
		if begin := time.UnixMicro(job.begin); !done && begin.Before(all[job.lane]) {
			all[job.lane] = begin
		}
	}
	return all
}

// behind returns an error unless each lane has completed a step that began after a time, and all earlier ones.
func (w *waitBook) behind(since time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l, reached := range w.reached() {
		if !reached.After(since) {
			return fmt.Errorf("%s waits for a %s in lane %d", l.client, l.operation, l.index)
		}
	}
	return nil
}

// longest returns the longest wait of each client and operation. At a repair, it also counts and marks unfinished waits.
func (w *waitBook) longest(now time.Time, repair bool) results.Values {
	w.mu.Lock()
	defer w.mu.Unlock()
	values := results.Values{}
	for l, reached := range w.reached() {
		name := WaitValue(l.client, l.operation)
		values[name] = max(values[name], w.waits[l].Seconds())
		if unfinished := min(now.Sub(reached), now.Sub(w.opened)); repair && unfinished > stalledAfter {
			values[name], values[Unrepaired(name)] = max(values[name], unfinished.Seconds()), 1
		}
	}
	return values
}

// takeAcked returns the acknowledged produces that began after a time, and forgets all of them.
func (w *waitBook) takeAcked(since time.Time) map[step]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	taken := map[step]bool{}
	for _, s := range w.acked {
		if s.begin > since.UnixMicro() {
			taken[s] = true
		}
	}
	w.acked = nil
	return taken
}
