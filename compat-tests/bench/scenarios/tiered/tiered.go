// Package tiered has the scenario of tiered storage, and its S3 server.
package tiered

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/background"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

const (
	UploadCell     = "upload and remote read"
	slowStoreCell  = "50 partitions from a slow store"
	busyTierCell   = "latency meanwhile"
	fewRemoteCell  = "start with 100,000 remote segments"
	manyRemoteCell = "start with a million remote segments"
	untieredCell   = "idle without tiered storage"
)

const lateRate = "MB/s of the second half"

const (
	storeDelay       = 100 * time.Millisecond
	widePartitions   = 50
	uploadedSegments = 4 // in a topic with one partition
)

// tieredProperties shorten the pauses between the steps. Kafka and Gracchus both get them.
var tieredProperties = []string{
	"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=100",
	"rlmm.config.remote.log.metadata.topic.num.partitions=5",
}

// pluginCache is the cache that the README of Aiven's plugin recommends. Its limit of the upload rate is left out.
var pluginCache = []string{
	"rsm.config.fetch.chunk.cache.class=io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache",
	"rsm.config.fetch.chunk.cache.size=17179869184", "rsm.config.fetch.chunk.cache.prefetch.max.size=16777216",
	"rsm.config.fetch.chunk.cache.retention.ms=600000",
}

// Scenario measures tiered storage. Each turn has a new topic, so no cache has its records.
func Scenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	s, err := startStore(b)
	if err != nil {
		return err
	}
	for i, step := range []struct {
		cell    string
		compare bool // it needs the warm brokers
		measure func(*runner.Bench, *store) error
	}{
		{untieredCell, false, measureUntiered},
		{fewRemoteCell, false, func(b *runner.Bench, s *store) error {
			return measureRemoteStart(b, s, fewRemoteCell, b.Scale.RemoteSegments)
		}},
		{manyRemoteCell, false, func(b *runner.Bench, s *store) error {
			return measureRemoteStart(b, s, manyRemoteCell, 10*b.Scale.RemoteSegments)
		}},
		{UploadCell, true, measureUploads},
		{slowStoreCell, true, measureSlowStore},
		{busyTierCell, true, measureBusyTier},
	} {
		if !b.Wants(step.cell) {
			continue
		}
		b.Progress.At(max(0, i-2), 4, step.cell) // the first three are short
		if step.compare {
			if err := startTiered(b, s); err != nil {
				return err
			}
		}
		if err := step.measure(b, s); err != nil {
			return fmt.Errorf("%s: %w", step.cell, err)
		}
	}
	return nil
}

// startTiered starts the brokers that do not run yet.
func startTiered(b *runner.Bench, s *store) error {
	for _, subject := range b.Brokers {
		if c := b.Running[subject]; c != nil && !c.Ended() {
			continue
		}
		b.Progress.Say("starting " + subject)
		if subject != results.Kafka {
			b.Start(subject, slices.Concat(s.Properties(), tieredProperties)...)
		} else if err := startTieredKafka(b, s); err != nil {
			return err
		}
	}
	return nil
}

// startTieredKafka starts Kafka, and heats it with many small segments and fetches.
func startTieredKafka(b *runner.Bench, s *store) error {
	own := []string{fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d", harness.FreePort(b)), "rsm.config.fetch.chunk.cache.path=" + b.TempDir()}
	b.Start(results.Kafka, slices.Concat(s.PluginProperties(b), tieredProperties, pluginCache, own)...)
	for range tieredHeats {
		if err := runner.HeatJVM(b, results.Kafka, func(c runner.Cluster) error { return uploadSmallSegments(b, c) }); err != nil {
			return err
		}
	}
	return nil
}

// tieredHeats is how often Kafka gets the usual heat. The plugin and AWS's SDK have much code to compile.
const tieredHeats = 6

func uploadSmallSegments(b *runner.Bench, c runner.Cluster) error {
	t, err := fillRemote(b, c, 1, int(b.Scale.Heat/(256<<10)), b.Scale.Heat)
	if err != nil {
		return err
	}
	_, err = workload.Consume(t.Addr, t.Name, workload.Records{Record: tieredRecord, Bytes: t.bytes()},
		kgo.FetchMaxPartitionBytes(workload.BatchAtATime))
	return errors.Join(err, t.skim(), b.Drop(c, t.Name))
}

// transfer is a direction in which bytes move. It names its values.
type transfer string

const (
	uploading     transfer = "upload"
	RemoteReading transfer = "remote read"
)

func (t transfer) CPU() string  { return string(t) + ": " + results.CPUPerGB }
func (t transfer) rate() string { return string(t) + ": " + results.Rate }

// measure adds the values of one transfer to v.
func (t transfer) measure(v results.Values, pid int, bytes int64, do func() error) error {
	release, err := noise.BackFreeMemory(bytes)
	if err != nil {
		return err
	}
	defer release()
	begin := time.Now()
	cpu, err := process.Spent([]int{pid}, do)
	v[t.CPU()], v[t.rate()] = cpu.Seconds()*1e9/float64(bytes), float64(bytes)/1e6/time.Since(begin).Seconds()
	return err
}

// uploadOnce lets a broker upload one partition, and reads it back.
func uploadOnce(b *runner.Bench, c runner.Cluster) (results.Values, error) {
	t, err := fillTiered(b, c, 1, uploadedSegments, b.Scale.Backlog)
	if err != nil {
		return nil, err
	}
	time.Sleep(pacing.ProducerTimeout) // the figures are those of a broker without producers
	v := results.Values{}
	for _, step := range []func() error{
		func() error { return runner.WriteBack(b) },
		func() error { return uploading.measure(v, c[0].Pid(), t.bytes(), t.upload) },
		t.dropLocal,
		func() error { return RemoteReading.measure(v, c[0].Pid(), t.bytes(), t.skim) },
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return v, b.Drop(c, t.Name)
}

func measureUploads(b *runner.Bench, _ *store) error {
	return b.MeasureLoad(UploadCell, RemoteReading.CPU(), b.Scale.TieredRounds, b.Turns(func(c runner.Cluster) (results.Values, error) {
		return uploadOnce(b, c)
	}))
}

func measureSlowStore(b *runner.Bench, s *store) error {
	return b.MeasureLoad(slowStoreCell, results.Rate, b.Scale.LongRounds, b.Turns(func(c runner.Cluster) (results.Values, error) {
		t, err := fillRemote(b, c, widePartitions, 1, 2*b.Scale.Backlog)
		if err != nil {
			return nil, err
		}
		if err := s.setDelay(storeDelay); err != nil {
			return nil, err
		}
		var v results.Values
		cpu, err := c.Spent(func() (err error) {
			v, err = t.consume()
			return err
		})
		if err != nil {
			return nil, err
		}
		v[results.CPUPerGB] = cpu.Seconds() * 1e9 / float64(t.bytes())
		m, err := c.Memory()
		v[results.Peak] = float64(m.Peak) / 1e6
		return v, errors.Join(err, s.setDelay(0), b.Drop(c, t.Name))
	}))
}

// measureBusyTier measures producers while a broker uploads one topic, and a consumer reads the one that was uploaded
// before. Only the time until the first of the two ends counts. It has more rounds than other chores, because a
// virtual machine may stall in some of them when it reclaims the freed memory. It ends the brokers.
func measureBusyTier(b *runner.Bench, _ *store) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2)) // as in single.BackgroundScenario
	return background.MeasureCell(b, background.Chore{Name: busyTierCell, Rounds: b.Scale.TieredRounds,
		Start: func(b *runner.Bench, subject, topic string) (background.NextEpisode, error) {
			c := b.Running[subject]
			remote, err := fillRemote(b, c, 1, uploadedSegments, b.Scale.Backlog)
			return func() (background.Episode, error) {
				local, err := fillTiered(b, c, 1, uploadedSegments, b.Scale.Backlog)
				if err != nil {
					return background.Episode{}, err
				}
				read, ended := remote, make(chan error, 2)
				remote = local
				return background.Episode{
					Work: func() error {
						go func() { ended <- local.upload() }()
						go func() { ended <- read.skim() }()
						return <-ended
					},
					CleanUp: func() error { return errors.Join(<-ended, local.dropLocal(), b.Drop(c, read.Name)) },
				}, runner.WriteBack(b)
			}, errors.Join(err, setup.CreateTopics(c.Addr(), 1, topic))
		}})
}
