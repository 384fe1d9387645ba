package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// LatencyScenario measures the time from when a record is due to be sent until a consumer has
// it. Records are due at fixed times, even if earlier ones have not arrived yet. So if a broker
// pauses, all records of that time are late.
func LatencyScenario(b *runner.Bench) error {
	f, err := workload.StartWithFloor(b)
	if err != nil {
		return err
	}
	turns := b.Turns(func(c runner.Cluster) (results.Values, error) {
		return workload.LatencyOnce(b, c, workload.LatencyRate)
	})
	turns = append(turns, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
		topic := b.Topic()
		if err := f.Relay(topic); err != nil {
			return nil, err
		}
		return workload.LatencyTurn(b, workload.LatencyPath{From: f.KafkaAddr, To: f.KafkaAddr, Topic: topic}, f.Spent, workload.LatencyRate)
	}})
	return workload.LatencyRounds(b, workload.LatencyCell, turns)
}
