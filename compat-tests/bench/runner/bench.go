// Package runner runs scenarios. It starts their brokers, warms up the JVMs, measures the subjects in rounds, and cleans up. A
// scale sets how much is measured. Package results defines the words of the benchmark.
package runner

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

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Bench is one run of the benchmark. It implements harness.TB, as a test does.
// It holds what all scenarios need. A scenario and its steps are functions that get it as a parameter.
type Bench struct {
	Scale    Scale
	Brokers  []string // brokers to compare: ours, kafka or earlier
	Against  string   // the binary of earlier
	Payload  payload.Cache
	Progress *progress
	dir      string                           // temporary
	stolen   func() time.Duration             // as stolenTime
	jvmTimes func(Cluster) ([]jvmTime, error) // as cluster.jvmTimes

	// The state of the running scenario:
	Cells    []results.Cell
	Save     func() error       // stores the cells so far; nil unless the run is saved
	WarmUps  []results.WarmUp   // for the next cell
	Running  map[string]Cluster // by subject
	failed   bool               // Errorf was called
	InMemory bool               // all files of the scenario are in memory and not on a disk
	HeapGiB  int                // of each Kafka broker; 0 means the default of Kafka's start script
	rough    float64            // the largest share of the processors that the host took during a turn

	made int // directories and topics, for their names

	cleanups cleanups
}

// WithPeers reports whether this run measures other products.
func (b *Bench) WithPeers() bool { return slices.Contains(b.Brokers, results.Kafka) }

func (b *Bench) Builds() []string {
	return slices.DeleteFunc(slices.Clone(b.Brokers), func(subject string) bool { return subject == results.Kafka })
}

// Modern returns the brokers to compare where Kafka 3.9 lacks the feature.
func (b *Bench) Modern() []string {
	if b.WithPeers() {
		return append(b.Builds(), results.Kafka4)
	}
	return b.Builds()
}

// Wants reports whether --only selects a cell.
func (b *Bench) Wants(cell string) bool { return b.Scale.Only == nil || b.Scale.Only.MatchString(cell) }

// failure is the value that Fatalf panics with and do recovers.
type failure struct{ error }

func (b *Bench) Helper() {}

// sharedMemory is where Linux keeps files in memory.
const sharedMemory = "/dev/shm"

// TempDir makes a new directory that is removed after the scenario.
func (b *Bench) TempDir() string {
	if b.InMemory {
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

func (b *Bench) Cleanup(f func()) { b.cleanups.add(f) }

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

func (b *Bench) Failed() bool                 { return false } // do reports the brokers' output
func (b *Bench) Logf(s string, args ...any)   { b.Progress.Print(fmt.Sprintf(s, args...)) }
func (b *Bench) Skipf(s string, args ...any)  { b.Fatalf(s, args...) }
func (b *Bench) Errorf(s string, args ...any) { b.failed = true; b.Logf(s, args...) }
func (b *Bench) Fatal(args ...any)            { b.Fatalf("%s", fmt.Sprint(args...)) }
func (b *Bench) Fatalf(s string, args ...any) { panic(failure{fmt.Errorf(s, args...)}) }

// do runs a scenario, cleans up after it, and returns its cells.
func (b *Bench) do(s Scenario) (cells []results.Cell, err error) {
	b.Cells, b.WarmUps = nil, nil
	b.Running = map[string]Cluster{}
	b.rough = 0
	b.InMemory = false
	b.HeapGiB = 0
	if err := b.Scoped(func() error { return s.Run(b) }); err != nil {
		return nil, err
	}
	return b.Cells, nil
}

// Scoped is attempt, followed by the cleanups that do has registered.
func (b *Bench) Scoped(do func() error) (err error) {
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
		clear(b.Running)
	}()
	return b.Attempt(do)
}

// Attempt calls a function, and also returns an error if that has called Errorf or Fatalf.
func (b *Bench) Attempt(do func() error) (err error) {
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
func (b *Bench) endOnSignal() (undo func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		if _, sent := <-signals; sent {
			b.cleanups.mu.Lock() // never unlocked: nothing is started or shown any more
			b.Progress.Print("interrupted")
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

func (b *Bench) showLogs() {
	for subject, c := range b.Running {
		for i, broker := range c {
			b.Progress.Print(fmt.Sprintf("the last lines of %s, broker %d:", subject, i+1))
			for line := range strings.Lines(broker.Tail(20)) {
				b.Progress.Print("  " + format.Clip(strings.TrimSpace(line), 200))
			}
		}
	}
}

// SaveSoFar lets an interrupted run keep its cells. They must have their own Run. After a signal it blocks, because the
// signal has spoiled the last cell.
func (b *Bench) SaveSoFar() {
	b.cleanups.mu.Lock()
	defer b.cleanups.mu.Unlock()
	if b.Save == nil {
		return
	}
	if err := b.Save(); err != nil {
		b.Logf("cannot save the results yet: %v", err)
	}
}

// Add stores a measured cell, with the warm-ups since the last cell.
func (b *Bench) Add(c results.Cell) {
	c.WarmUps, b.WarmUps = b.WarmUps, nil
	b.Cells = append(b.Cells, c)
}
