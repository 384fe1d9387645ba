package main

import (
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func warmKafka() WarmUp {
	return WarmUp{Subject: kafka, Value: cpuPerGB, Costs: []float64{13, 4.5, 4, 4.1}, Compilers: [][]float64{{50, 40}, {9, 9}, {4, 1}, {1, 2.9}}}
}

func TestOnlyAWarmJVMCounts(t *testing.T) {
	cold := WarmUp{Subject: kafka}
	for name, test := range map[string]struct {
		change func(c *Cell, w *WarmUp)
		counts bool
	}{
		"warm":                        {func(*Cell, *WarmUp) {}, true},
		"one broker still compiles":   {func(_ *Cell, w *WarmUp) { w.Compilers[3][1] = 3 }, false},
		"the rounds differ":           {func(_ *Cell, w *WarmUp) { w.Costs[1] = 4.7 }, false},
		"the costs are missing":       {func(_ *Cell, w *WarmUp) { clear(w.Costs) }, false},
		"two rounds":                  {func(_ *Cell, w *WarmUp) { w.Costs, w.Compilers = w.Costs[2:], w.Compilers[2:] }, false},
		"no JVM was watched":          {func(_ *Cell, w *WarmUp) { w.Compilers[3] = nil }, false},
		"another JVM is warm":         {func(_ *Cell, w *WarmUp) { w.Subject = kafka4 }, false},
		"one of two warm-ups failed":  {func(c *Cell, _ *WarmUp) { c.WarmUps = append(c.WarmUps, cold) }, false},
		"it compiles again":           {func(c *Cell, _ *WarmUp) { c.Rounds[0][kafka][compilers] = 3 }, false},
		"the turn was not watched":    {func(c *Cell, _ *WarmUp) { delete(c.Rounds[0][kafka], compilers) }, false},
		"it compiles during an event": {func(c *Cell, _ *WarmUp) { c.Kind, c.Rounds[0][kafka][compilers] = rareEvent, 30 }, true},
		"an event without a warm-up":  {func(c *Cell, _ *WarmUp) { c.Kind, c.WarmUps = rareEvent, nil }, false},
		"a start":                     {func(c *Cell, _ *WarmUp) { c.Kind, c.WarmUps = newProcess, nil }, true},
	} {
		c := warmCell("", cpuPerGB, 1, 4, 1)
		test.change(&c, &c.WarmUps[0])
		if got := c.proven().Rounds[0]; (got[kafka] != nil) != test.counts || got[ours] == nil || c.Rounds[0][kafka] == nil {
			t.Errorf("%s: of %v, these turns count: %v; want Kafka among them: %t", name, c.Rounds[0], got, test.counts)
		}
	}
}

// measureScripted measures one round of two JVMs. Each turn takes a second. script returns its cost and the percentage
// that the second JVM compiles.
func measureScripted(t *testing.T, script func(turn int) (cost float64, compiling time.Duration)) Cell {
	t.Helper()
	times, n := make([]jvmTime, 2), 0
	b := &bench{
		scale: scale{warmUp: 5 * time.Second}, inMemory: true, dir: t.TempDir(), running: map[string]cluster{kafka: {nil, nil}},
		progress: newProgress(io.Discard, time.Now), stolen: func() time.Duration { return 0 },
		jvmTimes: func(cluster) ([]jvmTime, error) { return slices.Clone(times), nil },
	}
	defer b.cleanups.run(0)
	err := b.measureLoad("load", cpuPerGB, 1, []turn{{kafka, func() (Values, error) {
		cost, compiling := script(n)
		n++
		time.Sleep(time.Second)
		times[0].all += 10000
		times[1].all += 100
		times[1].compilers += compiling
		return Values{cpuPerGB: cost}, nil
	}}})
	if err != nil || len(b.warmUps) > 0 {
		t.Fatalf("error %v, and %d warm-ups are left for the next cell", err, len(b.warmUps))
	}
	return b.cells[0].proven()
}

func TestWarmUpLastsUntilEachJVMIsWarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		costs := []float64{9, 9, 9, 4, 4, 4, 6, 4.2}
		compiling := []time.Duration{40, 40, 40, 1, 1, 1, 20, 2}
		c := measureScripted(t, func(turn int) (float64, time.Duration) { return costs[turn], compiling[turn] })
		if got := c.WarmUps[0].Costs; !slices.Equal(got, costs[:6]) || c.median(kafka, cpuPerGB) != 4.2 {
			t.Errorf("the warm-up is %v and the rounds are %v; want %v, and then only the turn with 4.2", got, c.Rounds, costs[:6])
		}
	})
}

func TestWarmUpGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := measureScripted(t, func(int) (float64, time.Duration) { return 9, 5 })
		if len(c.WarmUps[0].Costs) != 10 || len(c.Rounds[0]) > 0 {
			t.Errorf("the warm-up is %v and the rounds are %v; want 10 turns, and no figure", c.WarmUps, c.Rounds)
		}
	})
}

func TestCompilerTime(t *testing.T) {
	if _, err := compilerTime(os.Getpid()); err == nil {
		t.Error("a process without compilers passes for a warm JVM")
	}
	broker := harness.StartKafka(t, harness.Options{ZooKeeper: harness.StartZooKeeper(t).Addr(), JavaOpts: keepCompilerThreads})
	defer broker.Kill()
	times, err := cluster{broker}.jvmTimes()
	if err != nil {
		t.Fatal(err)
	}
	if share := times[0].shareSince(jvmTime{}); share < warmCompilers || share > 90 {
		t.Errorf("the compilers took %.1f %% of Kafka's start, want a share that is plausible and not warm", share)
	}
}
