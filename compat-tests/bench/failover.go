package main

import (
	"fmt"
	"time"
)

const (
	leadersMoved = "s until others lead"
	leaderships  = "partitions that it led"
)

const failoverCell = "the controller killed"

// failoverLimit is far longer than any failover may take.
const failoverLimit = 5 * time.Minute

// failoverScenario kills the controller. It measures the time from the end of the controller's
// session until each partition that it led has another leader and all remaining brokers report
// this leader.
func failoverScenario(b *bench) error {
	b.heapGiB = clusterHeapGiB
	session := fmt.Sprintf("zookeeper.session.timeout.ms=%d", b.scale.session.Milliseconds())
	if err := b.startClusters(session); err != nil {
		return err
	}
	var topics []string
	for range manyTopics {
		topics = append(topics, b.topic())
	}
	b.progress.at(0, 2, fmt.Sprintf("creating %d partitions", b.scale.partitions))
	if err := createReplicated(b, topics, b.scale.partitions/manyTopics); err != nil {
		return err
	}
	b.progress.at(1, 2, failoverCell)
	var turns []turn
	for _, subject := range b.brokers {
		turns = append(turns, turn{subject, func() (Values, error) { return failoverOnce(b, subject, topics) }})
	}
	return b.measure(failoverCell, rareEvent, b.scale.long, turns)
}

func failoverOnce(b *bench, subject string, topics []string) (Values, error) {
	c, err := settleCluster(b, subject, topics)
	if err != nil {
		return nil, err
	}
	if err := warmForEvent(b, subject); err != nil {
		return nil, err
	}
	controller, err := watchController(c[0].Options.ZooKeeper)
	if err != nil {
		return nil, err
	}
	defer controller.close()
	led, err := c.led(topics, controller.id)
	if err != nil {
		return nil, err
	}
	b.progress.say("until the session of the controller ends: " + subject)
	c[controller.id-1].Kill()
	ended, err := controller.untilGone(b.scale.session + time.Minute)
	if err != nil {
		return nil, err
	}
	if err := c.untilLedByOthers(failoverLimit, topics, controller.id); err != nil {
		return nil, err
	}
	return Values{leadersMoved: time.Since(ended).Seconds(), leaderships: float64(led)}, nil
}
