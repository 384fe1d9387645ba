package groups

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	commitsASecond = "commits/s"
	cpuPerCommit   = "cpu µs/commit"
)

// commitLoad is a cell of CommitsScenario. Each group has one member.
type commitLoad struct {
	groups int
	pause  time.Duration // of a member before each commit
}

func (l commitLoad) String() string {
	if l.pause > 0 {
		return fmt.Sprintf("%d groups with pauses of %v", l.groups, l.pause)
	}
	return fmt.Sprintf("%d groups", l.groups)
}

const mostCommittingGroups = 500

// Without pauses, the clients and the broker compete for the cores. The latencies then include the kernel's time slices.
var commitLoads = []commitLoad{{groups: 8}, {groups: 8, pause: 2 * time.Millisecond}, {groups: mostCommittingGroups}}

// CommitsScenario measures offset commits. Each member waits for the response before its next commit.
func CommitsScenario(b *runner.Bench) error {
	topic := b.Topic()
	groups := setup.Numbered("commits", mostCommittingGroups)
	for _, c := range b.StartAll() {
		if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
			return err
		}
		if err := setup.UntilCoordinated(c.Addr(), groups, 0); err != nil {
			return err
		}
	}
	f, addr, err := crowd.StartFloor(b, setup.OffsetsPartitions, false)
	if err != nil {
		return err
	}
	defer f.Stop()
	loads := runner.Selected(b.Scale, commitLoads)
	for i, l := range loads {
		name := l.String()
		b.Progress.At(i, len(loads), name)
		turns := b.Turns(func(c runner.Cluster) (results.Values, error) {
			return commitOnce(b, c, topic, groups[:l.groups], l.pause)
		})
		turns = append(turns, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
			return commitAtFloor(b, f, addr, topic, groups[:l.groups], l.pause)
		}})
		if err := b.MeasureLoad(name, cpuPerCommit, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// commitOnce lets one member of each group commit for the duration of a turn.
func commitOnce(b *runner.Bench, c runner.Cluster, topic string, groups []string, pause time.Duration) (results.Values, error) {
	all, err := classic.OpenConsumers(c.Addr(), topic, groups, 1)
	if err != nil {
		return nil, err
	}
	defer all.Close()
	if err := all.Join(); err != nil {
		return nil, err
	}
	values, err := commitTurn(b, all, pause, c.Spent)
	if err != nil {
		return nil, err
	}
	return values, all.Leave()
}

// commitAtFloor is commitOnce for the floor, which has no groups to join.
func commitAtFloor(b *runner.Bench, f *floor.Process, addr, topic string, groups []string, pause time.Duration) (results.Values, error) {
	all, err := classic.OpenConsumers(addr, topic, groups, 1)
	if err != nil {
		return nil, err
	}
	defer all.Close()
	return commitTurn(b, all, pause, f.Spent)
}

func commitTurn(b *runner.Bench, all *classic.Consumers, pause time.Duration, spent func(func() error) (time.Duration, error)) (results.Values, error) {
	defer noise.HoldGarbage()()
	begin := time.Now()
	var took []float64
	var first atomic.Bool // a turn has a commit even if the machine stalls
	cpu, err := spent(func() (err error) {
		took, err = all.Commit(func() bool {
			time.Sleep(pause)
			return time.Since(begin) < b.Scale.Commits || !first.Swap(true)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	n, lasted := float64(len(took)), time.Since(begin)
	slices.Sort(took)
	v := results.Values{cpuPerCommit: float64(cpu.Microseconds()) / n, results.P50: results.Percentile(took, 0.5),
		results.P99: results.Percentile(took, 0.99)}
	if pause == 0 { // otherwise the pauses set the rate
		v[commitsASecond] = n / lasted.Seconds()
	}
	return v, nil
}
