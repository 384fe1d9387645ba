package groups

import (
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	startWithout = "start without committed offsets"
	startWith    = "start with committed offsets"
)

const answersAfter = "ms until all groups are answered"

// LoadScenario measures a restart, until every group can read its offsets. It measures
// with no offsets and with many.
func LoadScenario(b *runner.Bench) error {
	topic := b.Topic()
	groups := setup.Numbered("load", max(1, b.Scale.Offsets/classic.LoadPartitions))
	brokers := b.StartAll()
	for _, subject := range b.Brokers {
		addr := brokers[subject].Addr()
		if err := setup.CreateTopics(addr, classic.LoadPartitions, topic); err != nil {
			return err
		}
		if err := setup.UntilCoordinated(addr, groups, 0); err != nil {
			return err
		}
	}
	for i, cell := range []struct {
		name    string
		offsets int // offsets of each group
		n       int
	}{
		{startWithout, 0, 1},
		{startWith, classic.LoadPartitions, b.Scale.LongRounds},
	} {
		b.Progress.At(i, 2, cell.name)
		if cell.offsets > 0 {
			for _, subject := range b.Brokers {
				b.Progress.Say("committing offsets: " + subject)
				if err := classic.CommitAll(brokers[subject].Addr(), topic, groups); err != nil {
					return err
				}
			}
		}
		var turns []runner.Turn
		for _, subject := range b.Brokers {
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
				return loadOnce(b, subject, groups, cell.offsets)
			}})
		}
		if err := b.Measure(cell.name, results.NewProcess, cell.n, turns); err != nil {
			return err
		}
	}
	return nil
}

// loadOnce stops a broker and starts it again.
func loadOnce(b *runner.Bench, subject string, groups []string, offsets int) (results.Values, error) {
	broker := b.Running[subject][0]
	broker.StopCleanly(b)
	begin := time.Now()
	broker = b.Restart(subject, broker.Options)
	if err := setup.UntilCoordinated(broker.Addr, groups, offsets); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	cpu, err := process.CPUTime(broker.Pid()) // since exec
	if err != nil {
		return nil, err
	}
	values, err := runner.MemoryNow(runner.Cluster{broker})
	if err != nil {
		return nil, err
	}
	values[answersAfter], values[results.CPUSeconds] = took.Seconds()*1e3, cpu.Seconds()
	return values, nil
}
