package queues

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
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

// JobsScenario measures queues with the settings for jobs.
func JobsScenario(b *runner.Bench) error {
	for _, name := range b.Modern() {
		b.Progress.Say("starting " + name)
		b.Start(name, queueProperties...)
	}
	if err := runner.HeatJVM(b, results.Kafka4, func(c runner.Cluster) error { return workSmallBatches(b, c) }); err != nil {
		return err
	}
	compressed := b.Modern()
	if b.WithPeers() {
		b.Start(results.OursFull, queueProperties...)
		compressed = append(compressed, results.OursFull)
	}
	plain := quickJobTurns(b, b.Modern(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(workload.SmallBatch))
	retries := func(waiting int) func(string) error {
		return func(name string) error {
			return b.Measure(name, results.NewProcess, 1, []runner.Turn{{Subject: results.Ours, Measure: func() (results.Values, error) {
				return retriesOnce(b, waiting)
			}}})
		}
	}
	cells := []struct {
		name    string
		measure func(name string) error
	}{
		{plainJobsCell, func(name string) error { return b.MeasureLoad(name, results.CPUPer100k, b.Scale.Rounds, plain) }},
		{quickJobsCell, func(name string) error {
			return b.MeasureLoad(name, results.CPUPer100k, b.Scale.Rounds, quickJobTurns(b, compressed))
		}},
		{slowJobsCell, func(name string) error { return b.MeasureLoad(name, jobsASecond, b.Scale.LongRounds, slowJobTurns(b)) }},
		{fewRetries, retries(b.Scale.LongBacklog / 10)},
		{manyRetries, retries(b.Scale.LongBacklog)},
	}
	for i, cell := range cells {
		if !b.Wants(cell.name) {
			continue
		}
		b.Progress.At(i, len(cells), cell.name)
		if err := cell.measure(cell.name); err != nil {
			return err
		}
	}
	return nil
}

// workSmallBatches works off a new queue with a few messages in each request.
func workSmallBatches(b *runner.Bench, c runner.Cluster) error {
	q, err := openShareQueue(b, c, queueLoad{messages: b.Scale.SingleMessages, batch: 5})
	if err != nil {
		return err
	}
	_, err = q.turn()
	return errors.Join(err, q.close())
}

// jobTurn returns a turn with a new queue. It runs on our broker, unless the subject has one of its own.
func jobTurn(b *runner.Bench, subject string, measure func(runner.Cluster, jobQueue) (results.Values, error), settings ...string) runner.Turn {
	return runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
		c := b.Running[subject]
		if c == nil {
			c = b.Running[results.Ours]
		}
		q, err := openJobQueue(b, c, subject != results.Earlier && subject != results.Kafka4, settings...)
		if err != nil {
			return nil, err
		}
		values, err := measure(c, q)
		return values, errors.Join(err, b.Drop(c, q.topic))
	}}
}

func slowJobTurns(b *runner.Bench) []runner.Turn {
	measure := func(workers int) func(runner.Cluster, jobQueue) (results.Values, error) {
		return func(_ runner.Cluster, q jobQueue) (results.Values, error) { return slowJobsOnce(b, q, workers) }
	}
	turns := []runner.Turn{jobTurn(b, oneConsumer, measure(1)), jobTurn(b, oursRandomKeys, measure(slowWorkers), autoSetting, keySetting)}
	for _, name := range b.Builds() {
		turns = append(turns, jobTurn(b, name, measure(slowWorkers), autoSetting))
	}
	if b.WithPeers() {
		turns = append(turns, jobTurn(b, results.Kafka4, measure(slowWorkers)))
	}
	return turns
}

// slowJobsOnce measures the rate at which workers work off a backlog. A single one is a plain consumer.
func slowJobsOnce(b *runner.Bench, q jobQueue, workers int) (results.Values, error) {
	jobs := 1000 + 3*slowWorkers*int(b.Scale.Idle/slowJob)
	if err := q.send(jobs, b.Payload.Values(payload.MessageBytes), func(int) int { return rand.IntN(1000) }); err != nil {
		return nil, err
	}
	var group kgo.Opt = kgo.ShareGroup(q.group)
	if workers == 1 {
		group = kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	}
	c := q.hire(workers, group, func(*kgo.Record) kgo.AckStatus { time.Sleep(slowJob); return kgo.AckAccept })
	if err := c.until(&c.done, 1, timeout.Load); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	_ = c.until(&c.busy, workers, b.Scale.Idle) // without a prefetch, most workers never get a job
	before, begin := c.done.Load(), time.Now()
	time.Sleep(b.Scale.Idle)
	err := c.until(&c.done, int(before)+1, timeout.Load)
	rate := float64(c.done.Load()-before) / time.Since(begin).Seconds()
	return results.Values{jobsASecond: rate}, errors.Join(err, c.stop())
}

func quickJobTurns(b *runner.Bench, subjects []string, producer ...kgo.Opt) []runner.Turn {
	const keys = 10000
	measure := func(key func(int) int) func(runner.Cluster, jobQueue) (results.Values, error) {
		return func(c runner.Cluster, q jobQueue) (results.Values, error) {
			return quickJobsOnce(b, c, q, key, producer)
		}
	}
	inTurn, random := measure(func(i int) int { return i % keys }), measure(func(int) int { return rand.IntN(keys) })
	turns := []runner.Turn{
		jobTurn(b, oursAuto, random, autoSetting),
		jobTurn(b, oursKeysInTurn, inTurn, autoSetting, keySetting), jobTurn(b, oursRandomKeys, random, autoSetting, keySetting),
	}
	for _, name := range subjects {
		turns = append(turns, jobTurn(b, name, random))
	}
	return turns
}

func quickJobs(b *runner.Bench) int { return 2 * b.Scale.BatchedMessages }

// quickJobsOnce measures the processor time of producing a backlog, and of working it off.
func quickJobsOnce(b *runner.Bench, c runner.Cluster, q jobQueue, key func(int) int, producer []kgo.Opt) (results.Values, error) {
	jobs := quickJobs(b)
	release, err := noise.BackFreeMemory(2 * int64(jobs) * payload.MessageBytes)
	if err != nil {
		return nil, err
	}
	defer release()
	producing, err := c.Spent(func() error { return q.send(jobs, b.Payload.Values(payload.MessageBytes), key, producer...) })
	if err != nil {
		return nil, err
	}
	delivering, err := c.Spent(func() error { return q.hire(queueWorkers, kgo.ShareGroup(q.group), acceptJob).finish(jobs) })
	per100k := 1e5 / float64(jobs)
	return results.Values{results.CPUPer100k: (producing + delivering).Seconds() * per100k, cpuToDeliver: delivering.Seconds() * per100k}, err
}
