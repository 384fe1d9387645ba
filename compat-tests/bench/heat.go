package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A JVM compiles a method only after it has run thousands of times. Some loads would take hours for that. So a scenario may
// first heat the JVM with many small requests of the same kinds. That shortens the warm-up and does not replace it.

// heatJVM repeats some work for the scale's time, if the subject is a running JVM.
func heatJVM(b *bench, subject string, work func(cluster) error) error {
	if !isJVM(subject) || b.running[subject] == nil {
		return nil
	}
	b.progress.say("heating " + subject)
	for more := during(b.scale.jvmHeat * time.Duration(len(b.running[subject]))); more(); {
		if err := work(b.running[subject]); err != nil {
			return fmt.Errorf("heat %s: %w", subject, err)
		}
	}
	return nil
}

// heatRecords heats a JVM with all steps of a turn: new topics, new clients, produces and fetches.
func heatRecords(b *bench, subject string, opts ...kgo.Opt) error {
	l := load{record: 1 << 10, batch: smallBatch, codec: "none", acks: "all", bytes: 1e6}
	return heatJVM(b, subject, func(c cluster) error {
		topic := b.topic()
		if err := createTopics(c.addr(), 1, topic); err != nil {
			return err
		}
		if err := c.untilLed(topic); err != nil {
			return err
		}
		if _, err := produce(c.addr(), topic, l, b.payload.values(l.record), opts...); err != nil {
			return err
		}
		if _, err := consume(c.addr(), topic, l, append(opts, kgo.FetchMaxPartitionBytes(int32(l.batch)))...); err != nil {
			return err
		}
		return deleteTopics(c.addr(), topic)
	})
}
