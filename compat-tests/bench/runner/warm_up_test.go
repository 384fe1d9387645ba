package runner

import (
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// measureScripted measures one round of two JVMs. Each turn takes a second. script returns its cost and the percentage
// that the second JVM compiles.
func measureScripted(t *testing.T, script func(turn int) (cost float64, compiling time.Duration)) results.Cell {
	t.Helper()
	times, n := make([]jvmTime, 2), 0
	b := &Bench{
		Scale: Scale{WarmUp: 5 * time.Second}, InMemory: true, dir: t.TempDir(), Running: map[string]Cluster{results.Kafka: {nil, nil}},
		Progress: NewProgress(io.Discard, time.Now), stolen: func() time.Duration { return 0 },
		jvmTimes: func(Cluster) ([]jvmTime, error) { return slices.Clone(times), nil },
	}
	defer b.cleanups.run(0)
	err := b.MeasureLoad("load", results.CPUPerGB, 1, []Turn{{results.Kafka, func() (results.Values, error) {
		cost, compiling := script(n)
		n++
		time.Sleep(time.Second)
		times[0].all += 10000
		times[1].all += 100
		times[1].compilers += compiling
		return results.Values{results.CPUPerGB: cost}, nil
	}}})
	if err != nil || len(b.WarmUps) > 0 {
		t.Fatalf("error %v, and %d warm-ups are left for the next cell", err, len(b.WarmUps))
	}
	return b.Cells[0].Proven()
}

func TestWarmUpLastsUntilEachJVMIsWarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		costs := []float64{9, 9, 9, 4, 4, 4, 6, 4.2}
		compiling := []time.Duration{40, 40, 40, 1, 1, 1, 20, 2}
		c := measureScripted(t, func(turn int) (float64, time.Duration) { return costs[turn], compiling[turn] })
		if got := c.WarmUps[0].Costs; !slices.Equal(got, costs[:6]) || c.Median(results.Kafka, results.CPUPerGB) != 4.2 {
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
	broker := harness.StartKafka(t, harness.Options{ZooKeeper: harness.StartZooKeeper(t).Addr(), JavaOpts: KeepCompilerThreads})
	defer broker.Kill()
	times, err := Cluster{broker}.jvmTimes()
	if err != nil {
		t.Fatal(err)
	}
	if share := times[0].shareSince(jvmTime{}); share < results.WarmCompilers || share > 90 {
		t.Errorf("the compilers took %.1f %% of Kafka's start, want a share that is plausible and not warm", share)
	}
}
