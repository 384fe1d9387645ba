package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const connectionsCell = "idle connections"

// ConnectionsScenario measures the cost of connections that are idle after the client's first
// request. Each round starts a new broker, because memory grows only once.
func ConnectionsScenario(b *runner.Bench) error {
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			broker := b.Start(subject)
			values, err := workload.ConnectionsOnce(b, broker.Addr, broker.Pid())
			if err != nil {
				return nil, err
			}
			broker.StopCleanly(b)
			if results.IsJVM(subject) {
				delete(values, results.CPUPerMinute) // it is not warm
			}
			return values, nil
		}})
	}
	turns = append(turns, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
		f, addr, err := crowd.StartFloor(b, 0, false)
		if err != nil {
			return nil, err
		}
		defer f.Stop()
		values, err := workload.ConnectionsOnce(b, addr, f.Pid())
		delete(values, results.CPUPerMinute) // only that of Go's monitor, which never sleeps in the floor
		return values, err
	}})
	b.Progress.At(0, 1, connectionsCell)
	return b.Measure(connectionsCell, results.NewProcess, b.Scale.LongRounds, turns)
}
