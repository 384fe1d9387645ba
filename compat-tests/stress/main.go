// Stress repeats tests on a busy machine, to find those that fail by chance. "scripts/test stress" runs it in the root
// of the repository.
//
// By default it takes the tests that the last commits have added or changed. A test has changed if its function has, or
// a declaration that it uses from the test files of its package. Each run is a new process with one test.
//
// Stress prints each failure to its standard output at once, and its summary to the error output. It exits with 1 if a
// test has failed, or if no test that STRESS_TESTS selects has passed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"
)

type options struct {
	root    string         // the repository
	commits int            // the number of commits whose tests are repeated
	only    *regexp.Regexp // if not nil, it selects the tests instead of the commits
	skip    *regexp.Regexp // nil skips no test
	runs    int            // the number of runs of each test
	limit   time.Duration  // ends all runs; 0 for no limit
	workers int            // the number of tests that run at a time
	passes  io.Writer      // gets a line for each run that has passed
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "stress:", err)
		os.Exit(1)
	}
}

func run() error {
	o := options{root: ".", commits: 20, runs: 1000, workers: 2 * runtime.NumCPU(), passes: io.Discard}
	flag.DurationVar(&o.limit, "limit", 0, "end all runs after this time, unless STRESS_RUNS is set")
	flag.Func("skip", `leave out the tests whose "FOLDER TEST" matches this regular expression`, func(text string) (err error) {
		o.skip, err = regexp.Compile(text)
		return err
	})
	flag.Func("passes", "write a line to this file for each run that has passed", func(name string) (err error) {
		o.passes, err = os.Create(name)
		return err
	})
	flag.Parse()
	if err := o.readEnvironment(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	keepCoresBusy()
	return stress(ctx, o, os.Stdout, os.Stderr)
}

// readEnvironment applies the variables that scripts/test describes.
func (o *options) readEnvironment() error {
	if text := os.Getenv("STRESS_TESTS"); text != "" {
		only, err := regexp.Compile(text)
		if err != nil {
			return fmt.Errorf("STRESS_TESTS must be a regular expression: %w", err)
		}
		o.only = only
	}
	if text := os.Getenv("STRESS_RUNS"); text != "" {
		runs, err := strconv.Atoi(text)
		if err != nil || runs < 1 {
			return fmt.Errorf("STRESS_RUNS must be a number from 1 on, but it is %q", text)
		}
		o.runs = runs
		o.limit = 0
	}
	return nil
}

// keepCoresBusy computes on every core until the program ends. Without it, tests that mostly wait would have an idle machine.
func keepCoresBusy() {
	runtime.GOMAXPROCS(runtime.NumCPU() + 1) // one more for the goroutines that start the tests
	for range runtime.NumCPU() {
		go func() {
			for n := 0; ; n++ {
			}
		}()
	}
}

// stress selects tests and repeats them. It returns an error if one of them has failed.
func stress(ctx context.Context, o options, failures, summary io.Writer) error {
	limited := ctx
	if o.limit > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, o.limit)
		defer cancel()
	}
	tests, err := selectTests(o)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "stress")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := os.Chmod(work, 0o755); err != nil { // some tests run a broker as another user
		return err
	}

	s := newSchedule(tests, o.runs)
	r := &runner{root: o.root, work: work, passes: o.passes, failures: failures}
	r.repeat(limited, s, o.workers)
	s.summarize(summary)
	if ctx.Err() != nil {
		return errors.New("a signal has ended the runs")
	}
	if n := s.count(hasFailed); n > 0 {
		return fmt.Errorf("%d of %d tests have failed", n, len(tests))
	}
	if o.only != nil && s.count(hasPassed) == 0 {
		return fmt.Errorf("STRESS_TESTS is %q, but none of these tests has run to its end", o.only)
	}
	return nil
}

func selectTests(o options) ([]test, error) {
	var tests []test
	var err error
	if o.only == nil {
		tests, err = changedTests(repository(o.root), o.commits)
	} else {
		tests, err = matchingTests(repository(o.root), o.only)
	}
	if o.skip != nil {
		tests = slices.DeleteFunc(tests, func(t test) bool { return o.skip.MatchString(t.String()) })
	}
	if err == nil && o.only != nil && len(tests) == 0 {
		return nil, fmt.Errorf(`STRESS_TESTS is %q, which matches no "FOLDER TEST" that may run on a busy machine`, o.only)
	}
	return tests, err
}
