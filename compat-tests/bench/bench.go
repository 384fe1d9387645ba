package main

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// bench is one run of the benchmark. It implements harness.TB, as a test does.
// It holds what all scenarios need. A scenario and its steps are functions that get it as a parameter.
type bench struct {
	scale    scale
	brokers  []string // brokers to compare: ours, kafka or earlier
	against  string   // the binary of earlier
	payload  payload
	progress *progress
	dir      string                           // temporary
	stolen   func() time.Duration             // as stolenTime
	jvmTimes func(cluster) ([]jvmTime, error) // as cluster.jvmTimes

	// The state of the running scenario:
	cells    []Cell
	save     func() error       // stores the cells so far; nil unless the run is saved
	warmUps  []WarmUp           // for the next cell
	running  map[string]cluster // by subject
	failed   bool               // Errorf was called
	inMemory bool               // all files of the scenario are in memory and not on a disk
	heapGiB  int                // of each Kafka broker; 0 means the default of Kafka's start script
	rough    float64            // the largest share of the processors that the host took during a turn

	made int // directories and topics, for their names

	cleanups cleanups
}

// withPeers reports whether this run measures other products.
func (b *bench) withPeers() bool { return slices.Contains(b.brokers, kafka) }

func (b *bench) builds() []string {
	return slices.DeleteFunc(slices.Clone(b.brokers), func(subject string) bool { return subject == kafka })
}

// modern returns the brokers to compare where Kafka 3.9 lacks the feature.
func (b *bench) modern() []string {
	if b.withPeers() {
		return append(b.builds(), kafka4)
	}
	return b.builds()
}

// wants reports whether --only selects a cell.
func (b *bench) wants(cell string) bool { return b.scale.only == nil || b.scale.only.MatchString(cell) }

// failure is the value that Fatalf panics with and do recovers.
type failure struct{ error }

func (b *bench) Helper() {}

// sharedMemory is where Linux keeps files in memory.
const sharedMemory = "/dev/shm"

// TempDir makes a new directory that is removed after the scenario.
func (b *bench) TempDir() string {
	if b.inMemory {
		if dir, err := os.MkdirTemp(sharedMemory, "gracchus-bench-"); err == nil { // some systems have none
			b.Cleanup(func() { os.RemoveAll(dir) })
			return dir
		}
	}
	b.made++
	dir := filepath.Join(b.dir, fmt.Sprint(b.made))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		panic(failure{err})
	}
	b.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (b *bench) Cleanup(f func()) { b.cleanups.add(f) }

// cleanups are the functions that stop a scenario's processes and remove its files.
type cleanups struct {
	mu    sync.Mutex
	funcs []func()
}

func (c *cleanups) add(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.funcs = append(c.funcs, f)
}

// run calls the functions in reverse order, except for the first keep. The caller must hold mu.
func (c *cleanups) run(keep int) {
	for _, f := range slices.Backward(c.funcs[keep:]) {
		f()
	}
	c.funcs = c.funcs[:keep]
}

func (b *bench) Failed() bool                 { return false } // do reports the brokers' output
func (b *bench) Logf(s string, args ...any)   { b.progress.print(fmt.Sprintf(s, args...)) }
func (b *bench) Skipf(s string, args ...any)  { b.Fatalf(s, args...) }
func (b *bench) Errorf(s string, args ...any) { b.failed = true; b.Logf(s, args...) }
func (b *bench) Fatal(args ...any)            { b.Fatalf("%s", fmt.Sprint(args...)) }
func (b *bench) Fatalf(s string, args ...any) { panic(failure{fmt.Errorf(s, args...)}) }

// do runs a scenario, cleans up after it, and returns its cells.
func (b *bench) do(s scenario) (cells []Cell, err error) {
	b.cells, b.warmUps = nil, nil
	b.running = map[string]cluster{}
	b.rough = 0
	b.inMemory = false
	b.heapGiB = 0
	if err := b.scoped(func() error { return s.run(b) }); err != nil {
		return nil, err
	}
	return b.cells, nil
}

// scoped is attempt, followed by the cleanups that do has registered.
func (b *bench) scoped(do func() error) (err error) {
	b.cleanups.mu.Lock()
	before := len(b.cleanups.funcs)
	b.cleanups.mu.Unlock()
	defer func() {
		b.cleanups.mu.Lock()
		defer b.cleanups.mu.Unlock()
		if err != nil {
			b.showLogs()
		}
		b.cleanups.run(before)
		clear(b.running)
	}()
	return b.attempt(do)
}

// attempt calls a function, and also returns an error if that has called Errorf or Fatalf.
func (b *bench) attempt(do func() error) (err error) {
	b.failed = false
	defer func() {
		switch stopped := recover().(type) {
		case nil:
		case failure:
			err = stopped.error
		default:
			panic(stopped)
		}
		if err == nil && b.failed {
			err = errors.New("see above")
		}
		b.failed = false
	}()
	return do()
}

// endOnSignal makes SIGINT and SIGTERM end the run at once, together with all processes that it
// started. The brokers do not receive a terminal's signals themselves. It returns a function
// that removes the handler.
func (b *bench) endOnSignal() (undo func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, sent := <-signals; sent {
			b.cleanups.mu.Lock() // never unlocked: nothing is started or shown any more
			b.progress.print("interrupted")
			b.cleanups.run(0)
			harness.StopShared()
			os.RemoveAll(b.dir)
			os.Exit(130)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

func (b *bench) showLogs() {
	for subject, c := range b.running {
		for i, broker := range c {
			b.progress.print(fmt.Sprintf("the last lines of %s, broker %d:", subject, i+1))
			for line := range strings.Lines(broker.Tail(20)) {
				b.progress.print("  " + clip(strings.TrimSpace(line), 200))
			}
		}
	}
}

// saveSoFar lets an interrupted run keep its cells. They must have their own Run. After a signal it blocks, because the
// signal has spoiled the last cell.
func (b *bench) saveSoFar() {
	b.cleanups.mu.Lock()
	defer b.cleanups.mu.Unlock()
	if b.save == nil {
		return
	}
	if err := b.save(); err != nil {
		b.Logf("cannot save the results yet: %v", err)
	}
}

// add stores a measured cell, with the warm-ups since the last cell.
func (b *bench) add(c Cell) {
	c.WarmUps, b.warmUps = b.warmUps, nil
	b.cells = append(b.cells, c)
}
