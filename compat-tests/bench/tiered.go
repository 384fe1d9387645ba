package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The cells of tieredScenario.
const (
	copyCell       = "upload and remote read"
	slowStoreCell  = "50 partitions from a slow store"
	busyTierCell   = "latency meanwhile"
	fewRemoteCell  = "start with 100,000 remote segments"
	manyRemoteCell = "start with a million remote segments"
	untieredCell   = "idle without tiered storage"
)

const (
	lateRate = "MB/s of the second half"
	// tieredPeak is not peak, because the aim for that has no room for the budget of remote reads.
	tieredPeak = "peak with tiered storage MB"
)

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

// startTiered starts and warms up the brokers that do not run yet.
func startTiered(b *bench, s *store) error {
	for _, subject := range b.brokers {
		if c := b.running[subject]; c != nil && !c.ended() {
			continue
		}
		b.progress.say("starting and warming up " + subject)
		var err error
		if subject == kafka {
			err = startTieredKafka(b, s)
		} else {
			_, err = copyOnce(b, cluster{b.start(subject, slices.Concat(s.Properties(), tieredProperties)...)})
		}
		if err != nil {
			return fmt.Errorf("warm-up of %s: %w", subject, err)
		}
	}
	return nil
}

// startTieredKafka warms Kafka up with many small segments and fetches. It then repeats the measured work until the
// JVM's compilers are nearly idle twice in a row, or the scale's limit is reached.
func startTieredKafka(b *bench, s *store) error {
	own := []string{fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d", harness.FreePort(b)), "rsm.config.fetch.chunk.cache.path=" + b.TempDir()}
	o := b.options(slices.Concat(s.PluginProperties(b), tieredProperties, pluginCache, own)...)
	o.ZooKeeper, o.JavaOpts = harness.ZooKeeper(b), keepCompilerThreads
	c := cluster{b.restart(kafka, o)}
	t, err := fillRemote(b, c, 1, int(b.scale.heat/(256<<10)), b.scale.heat)
	if err != nil {
		return err
	}
	for more := during(b.scale.crowdHeat); more(); {
		if _, err := consume(t.addr, t.name, load{record: tieredRecord, bytes: t.bytes()}, kgo.FetchMaxPartitionBytes(batchAtATime)); err != nil {
			return err
		}
	}
	if err := b.drop(c, t.name); err != nil {
		return err
	}
	for turn, calm := 0, 0; turn < b.scale.tieredWarmUps && calm < 2; turn++ {
		v, err := copyOnce(b, c)
		if err != nil {
			return err
		}
		share := max(v[uploading.compilers()], v[remoteReading.compilers()])
		b.progress.say(fmt.Sprintf("warming up %s: its compilers took %.0f %% of turn %d", kafka, share, turn+1))
		if calm++; share >= warmCompilers/2 {
			calm = 0
		}
	}
	return nil
}

// transfer is a direction in which bytes are copied. It names its values.
type transfer string

const (
	uploading     transfer = "upload"
	remoteReading transfer = "remote read"
)

func (t transfer) cpu() string       { return string(t) + ": " + cpuPerGB }
func (t transfer) rate() string      { return string(t) + ": " + rate }
func (t transfer) compilers() string { return string(t) + ": the compilers' share of the CPU time, %" }

// warmCompilers is the percentage of its processor time that a warm JVM spends in its compilers at most.
const warmCompilers = 10

// measure adds the values of one transfer to v. The time of a JVM's compilers does not count.
func (t transfer) measure(v Values, pid int, bytes int64, do func() error) error {
	release, err := backFreeMemory(bytes)
	if err != nil {
		return err
	}
	defer release()
	begin, before := time.Now(), compilerTime(pid)
	cpu, err := spent([]int{pid}, do)
	compiling := compilerTime(pid) - before
	v[t.cpu()], v[t.rate()] = (cpu-compiling).Seconds()*1e9/float64(bytes), float64(bytes)/1e6/time.Since(begin).Seconds()
	if before > 0 {
		v[t.compilers()] = 100 * compiling.Seconds() / cpu.Seconds()
	}
	return err
}

// copyOnce lets a broker upload one partition, and reads it back.
func copyOnce(b *bench, c cluster) (Values, error) {
	t, err := fillTiered(b, c, 1, copiedSegments, b.scale.backlog)
	if err != nil {
		return nil, err
	}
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

func measureCopies(b *bench, s *store) error {
	f, err := startFloor(b.TempDir())
	if err != nil {
		return err
	}
	defer f.stop()
	local, err := fillTiered(b, b.running[ours], 1, copiedSegments, b.scale.backlog)
	if err != nil {
		return err
	}
	turns := b.turns(func(c cluster) (Values, error) { return copyOnce(b, c) })
	rounds, err := b.rounds(copyCell, b.scale.tieredRounds, append(turns, turn{theFloor, func() (Values, error) { return f.copyOnce(s, local) }}))
	b.add(Cell{Name: copyCell, Rounds: rounds})
	return errors.Join(err, b.drop(b.running[ours], local.name))
}

func measureSlowStore(b *bench, s *store) error {
	rounds, err := b.rounds(slowStoreCell, b.scale.rounds, b.turns(func(c cluster) (Values, error) {
		t, err := fillRemote(b, c, widePartitions, 1, 2*b.scale.backlog)
		if err != nil {
			return nil, err
		}
		if err := s.setDelay(storeDelay); err != nil {
			return nil, err
		}
		v, err := t.consume()
		if err != nil {
			return nil, err
		}
		m, err := c.memory()
		v[tieredPeak] = float64(m.peak) / 1e6
		return v, errors.Join(err, s.setDelay(0), b.drop(c, t.name))
	}))
	b.add(Cell{Name: slowStoreCell, Rounds: rounds})
	return err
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
