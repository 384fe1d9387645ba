package clusters

import (
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
)

const Leaderships = "partitions that it led"

const FailoverCell = "the controller killed"

// FailoverScenario kills the controller. It measures the time from the end of the controller's
// session until each partition that it led has another leader and all remaining brokers report
// this leader.
func FailoverScenario(b *runner.Bench) error {
	b.HeapGiB = runner.ClusterHeapGiB
	session := fmt.Sprintf("zookeeper.session.timeout.ms=%d", b.Scale.Session.Milliseconds())
	if err := b.StartClusters(session); err != nil {
		return err
	}
	var topics []string
	for range setup.ManyTopics {
		topics = append(topics, b.Topic())
	}
	b.Progress.At(0, 2, fmt.Sprintf("creating %d partitions", b.Scale.Partitions))
	if err := createReplicated(b, topics, b.Scale.Partitions/setup.ManyTopics); err != nil {
		return err
	}
	b.Progress.At(1, 2, FailoverCell)
	var turns []runner.Turn
	for _, subject := range b.Brokers {
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) { return failoverOnce(b, subject, topics) }})
	}
	return b.Measure(FailoverCell, results.RareEvent, b.Scale.LongRounds, turns)
}

func failoverOnce(b *runner.Bench, subject string, topics []string) (results.Values, error) {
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
	defer controller.Close()
	led, err := c.Led(topics, controller.ID)
	if err != nil {
		return nil, err
	}
	b.Progress.Say("until the session of the controller ends: " + subject)
	c[controller.ID-1].Kill()
	ended, err := controller.UntilGone(b.Scale.Session + time.Minute)
	if err != nil {
		return nil, err
	}
	if err := c.UntilLedByOthers(timeout.Failover, topics, controller.ID); err != nil {
		return nil, err
	}
	return results.Values{results.LeadersMoved: time.Since(ended).Seconds(), Leaderships: float64(led)}, nil
}
