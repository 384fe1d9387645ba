package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// outcome is the result of one run.
type outcome int

const (
	passed     outcome = iota
	failed             // also if its package does not compile
	skipped            // by itself, or by a build constraint
	unfinished         // the time limit has ended it
)

// history is what the runs of one test have shown.
type history struct {
	test
	rank     int // its position in the schedule, from 1 on
	started  int // the number of runs that have begun
	outcomes [unfinished + 1]int
	spent    time.Duration // by the runs that have ended

	slowestPass       time.Duration
	longestUnfinished time.Duration
}

func hasPassed(h *history) bool { return h.outcomes[passed] > 0 }
func hasFailed(h *history) bool { return h.outcomes[failed] > 0 }

// A schedule chooses the next test to run. It shares time and not runs, so a quick test runs more often than a slow one.
// The nth test gets 1/n of the first one's time, so a new test is repeated even if hundreds of older ones wait.
// Any goroutine may call its methods.
type schedule struct {
	runs int // of each test

	mu    sync.Mutex
	tests []*history
}

func newSchedule(tests []test, runs int) *schedule {
	s := &schedule{runs: runs}
	for i, t := range tests {
		s.tests = append(s.tests, &history{test: t, rank: i + 1})
	}
	return s
}

// next returns the test that should run now, or nil if none needs another run. A test that has failed or was skipped needs none.
func (s *schedule) next() *history {
	s.mu.Lock()
	defer s.mu.Unlock()
	var best *history
	for _, h := range s.tests {
		isDone := h.started == s.runs || hasFailed(h) || h.outcomes[skipped] > 0
		if !isDone && (best == nil || h.comesBefore(best)) {
			best = h
		}
	}
	if best != nil {
		best.started++
	}
	return best
}

// comesBefore prefers a test with fewer runs under way, because their time does not count yet.
func (h *history) comesBefore(other *history) bool {
	if h.running() != other.running() {
		return h.running() < other.running()
	}
	return h.usage() < other.usage()
}

// usage grows as a test uses its share of the time. It begins above zero, so the first runs are also spread by rank.
func (h *history) usage() time.Duration {
	const atStart = 100 * time.Millisecond
	return (atStart + h.spent) * time.Duration(h.rank)
}

func (h *history) running() int {
	n := h.started
	for _, ended := range h.outcomes {
		n -= ended
	}
	return n
}

// record ends a run that next has begun. It reports whether this is the first failure of the test.
func (s *schedule) record(h *history, o outcome, took time.Duration) (isFirstFailure bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h.outcomes[o]++
	h.spent += took
	switch o {
	case passed:
		h.slowestPass = max(h.slowestPass, took)
	case unfinished:
		h.longestUnfinished = max(h.longestUnfinished, took)
	}
	return o == failed && h.outcomes[failed] == 1
}

func (s *schedule) count(matches func(*history) bool) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, h := range s.tests {
		if matches(h) {
			n++
		}
	}
	return n
}

// summarize says what the runs have shown, and what they have not. Call it after the last run.
func (s *schedule) summarize(w io.Writer) {
	if len(s.tests) == 0 {
		fmt.Fprintln(w, "No test has changed.")
		return
	}
	passes := 0
	for _, h := range s.tests {
		passes += h.outcomes[passed]
		if hasFailed(h) {
			fmt.Fprintf(w, "%s has failed in %d of %d runs.\n", h.test, h.outcomes[failed], h.outcomes[failed]+h.outcomes[passed])
		}
		// Such a run may have hung. The reader can tell that from the times.
		if hasPassed(h) && h.longestUnfinished > h.slowestPass {
			fmt.Fprintf(w, "The time limit has ended %s after %v. Its slowest complete run took %v.\n",
				h.test, h.longestUnfinished.Round(time.Millisecond), h.slowestPass.Round(time.Millisecond))
		}
	}
	steady := s.count(func(h *history) bool { return hasPassed(h) && !hasFailed(h) })
	failing := s.count(hasFailed)
	skipping := s.count(func(h *history) bool { return h.outcomes[skipped] > 0 && !hasPassed(h) && !hasFailed(h) })
	fmt.Fprintf(w, "%d runs have passed. Of %d tests, %d have always passed, %d have failed, %d were skipped, and %d had no complete run.\n",
		passes, len(s.tests), steady, failing, skipping, len(s.tests)-steady-failing-skipping)
}
