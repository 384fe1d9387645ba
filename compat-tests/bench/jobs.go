package main

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	slowJobsCell  = "32 workers, jobs of 20 ms"
	quickJobsCell = "jobs that take no time"
	plainJobsCell = "jobs that take no time, uncompressed batches of 16 KiB"
)

// The subjects beside Gracchus in the scenario of jobs.
const (
	oneConsumer    = "gracchus, one consumer"
	oursAuto       = "gracchus, prefetch auto"
	oursKeysInTurn = "gracchus, in order, keys in turn"
	oursRandomKeys = "gracchus, in order, random keys"
)

const (
	jobsASecond  = "jobs/s"
	cpuToDeliver = "cpu s/100,000, without producing"
)

const (
	slowWorkers = 32
	slowJob     = 20 * time.Millisecond
	autoSetting = "gracchus.prefetch=auto"
	keySetting  = "gracchus.order=key"
)

// jobsScenario measures queues with the settings for jobs.
func jobsScenario(b *bench) error {
	for _, name := range b.modern() {
		b.progress.say("starting " + name)
		b.start(name, queueProperties...)
	}
	if err := heatJVM(b, kafka4, func(c cluster) error { return workSmallBatches(b, c) }); err != nil {
		return err
	}
	compressed := b.modern()
	if b.withPeers() {
		b.start(oursFull, queueProperties...)
		compressed = append(compressed, oursFull)
	}
	plain := quickJobTurns(b, b.modern(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(smallBatch))
	retries := func(waiting int) func(string) error {
		return func(name string) error {
			return b.measure(name, newProcess, 1, []turn{{ours, func() (Values, error) { return retriesOnce(b, waiting) }}})
		}
	}
	cells := []struct {
		name    string
		measure func(name string) error
	}{
		{plainJobsCell, func(name string) error { return b.measureLoad(name, cpuPer100k, b.scale.rounds, plain) }},
		{quickJobsCell, func(name string) error {
			return b.measureLoad(name, cpuPer100k, b.scale.rounds, quickJobTurns(b, compressed))
		}},
		{slowJobsCell, func(name string) error { return b.measureLoad(name, jobsASecond, b.scale.long, slowJobTurns(b)) }},
		{fewRetries, retries(b.scale.longBacklog / 10)},
		{manyRetries, retries(b.scale.longBacklog)},
	}
	for i, cell := range cells {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(i, len(cells), cell.name)
		if err := cell.measure(cell.name); err != nil {
			return err
		}
	}
	return nil
}

// workSmallBatches works off a new queue with a few messages in each request.
func workSmallBatches(b *bench, c cluster) error {
	q, err := openShareQueue(b, c, queueLoad{messages: b.scale.singleMessages, batch: 5})
	if err != nil {
		return err
	}
	_, err = q.turn()
	return errors.Join(err, q.close())
}

// jobTurn returns a turn with a new queue. It runs on our broker, unless the subject has one of its own.
func jobTurn(b *bench, subject string, measure func(cluster, jobQueue) (Values, error), settings ...string) turn {
	return turn{subject, func() (Values, error) {
		c := b.running[subject]
		if c == nil {
			c = b.running[ours]
		}
		q, err := openJobQueue(b, c, subject != earlier && subject != kafka4, settings...)
		if err != nil {
			return nil, err
		}
		values, err := measure(c, q)
		return values, errors.Join(err, b.drop(c, q.topic))
	}}
}

func slowJobTurns(b *bench) []turn {
	measure := func(workers int) func(cluster, jobQueue) (Values, error) {
		return func(_ cluster, q jobQueue) (Values, error) { return slowJobsOnce(b, q, workers) }
	}
	turns := []turn{jobTurn(b, oneConsumer, measure(1)), jobTurn(b, oursRandomKeys, measure(slowWorkers), autoSetting, keySetting)}
	for _, name := range b.builds() {
		turns = append(turns, jobTurn(b, name, measure(slowWorkers), autoSetting))
	}
	if b.withPeers() {
		turns = append(turns, jobTurn(b, kafka4, measure(slowWorkers)))
	}
	return turns
}

// slowJobsOnce measures the rate at which workers work off a backlog. A single one is a plain consumer.
func slowJobsOnce(b *bench, q jobQueue, workers int) (Values, error) {
	jobs := 1000 + 3*slowWorkers*int(b.scale.idle/slowJob)
	if err := q.send(jobs, b.payload.values(messageBytes), func(int) int { return rand.IntN(1000) }); err != nil {
		return nil, err
	}
	var group kgo.Opt = kgo.ShareGroup(q.group)
	if workers == 1 {
		group = kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	}
	c := q.hire(workers, group, func(*kgo.Record) kgo.AckStatus { time.Sleep(slowJob); return kgo.AckAccept })
	if err := c.until(&c.done, 1, loadLimit); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	_ = c.until(&c.busy, workers, b.scale.idle) // without a prefetch, most workers never get a job
	before, begin := c.done.Load(), time.Now()
	time.Sleep(b.scale.idle)
	err := c.until(&c.done, int(before)+1, loadLimit)
	rate := float64(c.done.Load()-before) / time.Since(begin).Seconds()
	return Values{jobsASecond: rate}, errors.Join(err, c.stop())
}

func quickJobTurns(b *bench, subjects []string, producer ...kgo.Opt) []turn {
	const keys = 10000
	measure := func(key func(int) int) func(cluster, jobQueue) (Values, error) {
		return func(c cluster, q jobQueue) (Values, error) { return quickJobsOnce(b, c, q, key, producer) }
	}
	inTurn, random := measure(func(i int) int { return i % keys }), measure(func(int) int { return rand.IntN(keys) })
	turns := []turn{
		jobTurn(b, oursAuto, random, autoSetting),
		jobTurn(b, oursKeysInTurn, inTurn, autoSetting, keySetting), jobTurn(b, oursRandomKeys, random, autoSetting, keySetting),
	}
	for _, name := range subjects {
		turns = append(turns, jobTurn(b, name, random))
	}
	return turns
}

func quickJobs(b *bench) int { return 2 * b.scale.batchedMessages }

// quickJobsOnce measures the processor time of producing a backlog, and of working it off.
func quickJobsOnce(b *bench, c cluster, q jobQueue, key func(int) int, producer []kgo.Opt) (Values, error) {
	jobs := quickJobs(b)
	release, err := backFreeMemory(2 * int64(jobs) * messageBytes)
	if err != nil {
		return nil, err
	}
	defer release()
	producing, err := c.spent(func() error { return q.send(jobs, b.payload.values(messageBytes), key, producer...) })
	if err != nil {
		return nil, err
	}
	delivering, err := c.spent(func() error { return q.hire(queueWorkers, kgo.ShareGroup(q.group), acceptJob).finish(jobs) })
	per100k := 1e5 / float64(jobs)
	return Values{cpuPer100k: (producing + delivering).Seconds() * per100k, cpuToDeliver: delivering.Seconds() * per100k}, err
}
