package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

const (
	copyCell       = "upload and remote read"
	slowStoreCell  = "50 partitions from a slow store"
	busyTierCell   = "latency meanwhile"
	fewRemoteCell  = "start with 100,000 remote segments"
	manyRemoteCell = "start with a million remote segments"
	untieredCell   = "idle without tiered storage"
)

const lateRate = "MB/s of the second half"

const (
	storeDelay     = 100 * time.Millisecond
	widePartitions = 50
	copiedSegments = 4 // in a topic with one partition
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

// tieredScenario measures tiered storage. Each turn has a new topic, so no cache has its records.
func tieredScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	s, err := startStore(b)
	if err != nil {
		return err
	}
	for i, step := range []struct {
		cell    string
		compare bool // it needs the warm brokers
		measure func(*bench, *store) error
	}{
		{untieredCell, false, measureUntiered},
		{fewRemoteCell, false, func(b *bench, s *store) error { return measureRemoteStart(b, s, fewRemoteCell, b.scale.remoteSegments) }},
		{manyRemoteCell, false, func(b *bench, s *store) error {
			return measureRemoteStart(b, s, manyRemoteCell, 10*b.scale.remoteSegments)
		}},
		{copyCell, true, measureCopies},
		{slowStoreCell, true, measureSlowStore},
		{busyTierCell, true, measureBusyTier},
	} {
		if !b.wants(step.cell) {
			continue
		}
		b.progress.at(max(0, i-2), 4, step.cell) // the first three are short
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
func startTiered(b *bench, s *store) error {
	for _, subject := range b.brokers {
		if c := b.running[subject]; c != nil && !c.ended() {
			continue
		}
		b.progress.say("starting " + subject)
		if subject != kafka {
			b.start(subject, slices.Concat(s.Properties(), tieredProperties)...)
		} else if err := startTieredKafka(b, s); err != nil {
			return err
		}
	}
	return nil
}

// startTieredKafka starts Kafka, and heats it with many small segments and fetches.
func startTieredKafka(b *bench, s *store) error {
	own := []string{fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d", harness.FreePort(b)), "rsm.config.fetch.chunk.cache.path=" + b.TempDir()}
	b.start(kafka, slices.Concat(s.PluginProperties(b), tieredProperties, pluginCache, own)...)
	for range tieredHeats {
		if err := heatJVM(b, kafka, func(c cluster) error { return copySmallSegments(b, c) }); err != nil {
			return err
		}
	}
	return nil
}

// tieredHeats is how often Kafka gets the usual heat. The plugin and AWS's SDK have much code to compile.
const tieredHeats = 6

func copySmallSegments(b *bench, c cluster) error {
	t, err := fillRemote(b, c, 1, int(b.scale.heat/(256<<10)), b.scale.heat)
	if err != nil {
		return err
	}
	_, err = consume(t.addr, t.name, load{record: tieredRecord, bytes: t.bytes()}, kgo.FetchMaxPartitionBytes(batchAtATime))
	return errors.Join(err, t.skim(), b.drop(c, t.name))
}

// transfer is a direction in which bytes are copied. It names its values.
type transfer string

const (
	uploading     transfer = "upload"
	remoteReading transfer = "remote read"
)

func (t transfer) cpu() string  { return string(t) + ": " + cpuPerGB }
func (t transfer) rate() string { return string(t) + ": " + rate }

// measure adds the values of one transfer to v.
func (t transfer) measure(v Values, pid int, bytes int64, do func() error) error {
	release, err := backFreeMemory(bytes)
	if err != nil {
		return err
	}
	defer release()
	begin := time.Now()
	cpu, err := spent([]int{pid}, do)
	v[t.cpu()], v[t.rate()] = cpu.Seconds()*1e9/float64(bytes), float64(bytes)/1e6/time.Since(begin).Seconds()
	return err
}

// copyOnce lets a broker upload one partition, and reads it back.
func copyOnce(b *bench, c cluster) (Values, error) {
	t, err := fillTiered(b, c, 1, copiedSegments, b.scale.backlog)
	if err != nil {
		return nil, err
	}
	time.Sleep(pacing.ProducerTimeout) // the figures are those of a broker without producers
	v := Values{}
	for _, step := range []func() error{
		func() error { return writeBack(b) },
		func() error { return uploading.measure(v, c[0].Pid(), t.bytes(), t.upload) },
		t.dropLocal,
		func() error { return remoteReading.measure(v, c[0].Pid(), t.bytes(), t.skim) },
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return v, b.drop(c, t.name)
}

func measureCopies(b *bench, _ *store) error {
	return b.measureLoad(copyCell, remoteReading.cpu(), b.scale.tieredRounds, b.turns(func(c cluster) (Values, error) { return copyOnce(b, c) }))
}

func measureSlowStore(b *bench, s *store) error {
	return b.measureLoad(slowStoreCell, rate, b.scale.long, b.turns(func(c cluster) (Values, error) {
		t, err := fillRemote(b, c, widePartitions, 1, 2*b.scale.backlog)
		if err != nil {
			return nil, err
		}
		if err := s.setDelay(storeDelay); err != nil {
			return nil, err
		}
		var v Values
		cpu, err := c.spent(func() (err error) {
			v, err = t.consume()
			return err
		})
		if err != nil {
			return nil, err
		}
		v[cpuPerGB] = cpu.Seconds() * 1e9 / float64(t.bytes())
		m, err := c.memory()
		v[peak] = float64(m.peak) / 1e6
		return v, errors.Join(err, s.setDelay(0), b.drop(c, t.name))
	}))
}

// measureBusyTier measures producers while a broker uploads one topic, and a consumer reads the one that was uploaded
// before. Only the time until the first of the two ends counts. It has more rounds than other chores, because a
// virtual machine may stall in some of them when it reclaims the freed memory. It ends the brokers.
func measureBusyTier(b *bench, _ *store) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2)) // as in backgroundScenario
	return backgroundCell(b, chore{name: busyTierCell, rounds: b.scale.tieredRounds, start: func(b *bench, subject, topic string) (nextEpisode, error) {
		c := b.running[subject]
		remote, err := fillRemote(b, c, 1, copiedSegments, b.scale.backlog)
		return func() (episode, error) {
			local, err := fillTiered(b, c, 1, copiedSegments, b.scale.backlog)
			if err != nil {
				return episode{}, err
			}
			read, ended := remote, make(chan error, 2)
			remote = local
			return episode{
				work: func() error {
					go func() { ended <- local.upload() }()
					go func() { ended <- read.skim() }()
					return <-ended
				},
				cleanUp: func() error { return errors.Join(<-ended, local.dropLocal(), b.drop(c, read.name)) },
			}, writeBack(b)
		}, errors.Join(err, createTopics(c.addr(), 1, topic))
	}})
}
