package main

import (
	"time"
)

const untilExit = "s until exit"

const (
	shutdownOther      = "a broker that is not the controller"
	shutdownController = "the controller"
)

// shutdownScenario measures the time from SIGTERM until a broker that leads partitions has
// ended. The broker hands over its leaderships first.
func shutdownScenario(b *bench) error {
	if err := b.startClusters(); err != nil {
		return err
	}
	const parts = 3
	topics := []string{b.topic(), b.topic()}
	b.progress.at(0, parts, "creating the partitions")
	if err := createReplicated(b, topics, b.scale.handedOver*clusterSize/len(topics)); err != nil {
		return err
	}
	for i, cell := range []string{shutdownOther, shutdownController} {
		b.progress.at(1+i, parts, cell)
		var turns []turn
		for _, subject := range b.brokers {
			turns = append(turns, turn{subject, func() (Values, error) { return shutdownOnce(b, subject, topics, cell == shutdownController) }})
		}
		if err := b.measure(cell, rareEvent, b.scale.long, turns); err != nil {
			return err
		}
	}
	return nil
}

func shutdownOnce(b *bench, subject string, topics []string, ofController bool) (Values, error) {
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
	controller.close()
	id := controller.id
	if !ofController {
		id = id%len(c) + 1
	}
	led, err := c.led(topics, id)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	c[id-1].StopCleanly(b)
	took := time.Since(begin)
	// A fast shutdown counts only if other brokers lead the partitions afterwards.
	if err := c.untilLedByOthers(30*time.Second, topics, id); err != nil {
		return nil, err
	}
	return Values{untilExit: took.Seconds(), leaderships: float64(led)}, nil
}
