package clusters

import (
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
)

const untilExit = "s until exit"

const (
	shutdownOther      = "a broker that is not the controller"
	shutdownController = "the controller"
)

// ShutdownScenario measures the time from SIGTERM until a broker that leads partitions has
// ended. The broker hands over its leaderships first.
func ShutdownScenario(b *runner.Bench) error {
	if err := b.StartClusters(); err != nil {
		return err
	}
	const parts = 3
	topics := []string{b.Topic(), b.Topic()}
	b.Progress.At(0, parts, "creating the partitions")
	if err := createReplicated(b, topics, b.Scale.HandedOver*runner.ClusterSize/len(topics)); err != nil {
		return err
	}
	for i, cell := range []string{shutdownOther, shutdownController} {
		b.Progress.At(1+i, parts, cell)
		var turns []runner.Turn
		for _, subject := range b.Brokers {
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
				return shutdownOnce(b, subject, topics, cell == shutdownController)
			}})
		}
		if err := b.Measure(cell, results.RareEvent, b.Scale.LongRounds, turns); err != nil {
			return err
		}
	}
	return nil
}

func shutdownOnce(b *runner.Bench, subject string, topics []string, ofController bool) (results.Values, error) {
	c, err := runner.SettleCluster(b, subject, topics)
	if err != nil {
		return nil, err
	}
	if err := runner.WarmForEvent(b, subject); err != nil {
		return nil, err
	}
	controller, err := zkwatch.WatchController(c[0].Options.ZooKeeper)
	if err != nil {
		return nil, err
	}
	controller.Close()
	id := controller.ID
	if !ofController {
		id = id%len(c) + 1
	}
	led, err := c.Led(topics, id)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	c[id-1].StopCleanly(b)
	took := time.Since(begin)
	// A fast shutdown counts only if other brokers lead the partitions afterwards.
	if err := c.UntilLedByOthers(30*time.Second, topics, id); err != nil {
		return nil, err
	}
	return results.Values{untilExit: took.Seconds(), Leaderships: float64(led)}, nil
}
