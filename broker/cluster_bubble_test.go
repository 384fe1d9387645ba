package broker

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
)

const (
	simTopic      = "t"
	simPartitions = 3
)

// TestClusterInBubble runs three brokers with random faults, which a seed chooses. Idempotent
// producers with acks=all and min.insync.replicas=2, consumers, and members of consumer groups use
// them. During the faults and after them:
//
//   - every acknowledged record is there once, in order, at its offset;
//   - below the high watermark, all replicas have the same bytes, which are those that consumers
//     have read;
//   - a partition never has two leaders in one epoch;
//   - the latest offset that clients get never decreases;
//   - every partition has a leader within session timeout + 3 s;
//   - no acknowledged offset commit is lost or replaced by an earlier one, and no deleted offset
//     comes back;
//   - a generation of a group never has two leaders, and a partition never has two members in it.
//     The generation never decreases below one that was stored, and nothing is accepted from
//     members of an earlier one;
//   - a broker does not respond for a group that it does not coordinate, or has not loaded yet;
//   - every group is stable, with all partitions assigned, within session timeout + rebalance
//     timeout + 5 s.
//
// GRACCHUS_CLUSTER_FROM and GRACCHUS_CLUSTER_SEEDS choose the seeds. A single seed runs with the
// brokers' logs. The same seed causes the same faults at the same times, and the network treats the
// nth message of a connection the same. The Go scheduler orders what several goroutines do at the
// same time, and random identifiers differ.
func TestClusterInBubble(t *testing.T) { eachSeed(t, 3, 24, simulate) }

// eachSeed runs a simulation with the seeds 1 to all, unless the environment chooses others. Under the race detector
// and with -short, it stops after some (see race.Every).
func eachSeed(t *testing.T, some, all uint64, run func(t *testing.T, seed uint64, logger *slog.Logger)) {
	eachSeedWithoutBubble(t, some, all, func(t *testing.T, seed uint64, logger *slog.Logger) {
		synctest.Test(t, func(t *testing.T) { run(t, seed, logger) })
	})
}

// eachSeedWithoutBubble is eachSeed for a function that makes its own bubbles.
func eachSeedWithoutBubble(t *testing.T, some, all uint64, run func(t *testing.T, seed uint64, logger *slog.Logger)) {
	from, n := seeds.Cluster(t, 1, 0)
	logs := cmp.Or(n, all) == 1
	if n == 0 {
		if n = all; some < all && race.Every(t) > 1 {
			n = some
		}
	}
	for seed := from; seed < from+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			logger := slog.New(slog.DiscardHandler)
			if logs {
				logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
			}
			run(t, seed, logger)
			if t.Failed() {
				name, _, _ := strings.Cut(t.Name(), "/")
				t.Logf("to repeat: GRACCHUS_CLUSTER_FROM=%d GRACCHUS_CLUSTER_SEEDS=1 go test -race -run %s ./broker", seed, name)
			}
		})
	}
}

// skipLong skips a long simulation with -short, and under the race detector (see race.Every).
func skipLong(t *testing.T) {
	t.Helper()
	if race.Every(t) > 1 {
		t.Skip("it is a long simulation")
	}
}

func simulate(t *testing.T, seed uint64, logger *slog.Logger) {
	// What all rounds of a seed have in common.
	durable := seed%2 == 0 // acknowledged means synced
	properties := map[string]string{
		"replica.lag.time.max.ms":              "3000",
		"replica.socket.timeout.ms":            "2000", // else a half-open connection to a leader takes 30 s
		"request.timeout.ms":                   "5000", // which a broker that cannot hand over waits for
		"controlled.shutdown.retry.backoff.ms": "500",
	}
	properties["offsets.topic.num.partitions"] = fmt.Sprint(simOffsetsPartitions)
	properties["group.min.session.timeout.ms"] = "1000"
	properties["group.initial.rebalance.delay.ms"] = fmt.Sprint(seed % 3 * 300)
	properties["min.insync.replicas"] = fmt.Sprint(1 + seed/2%2) // of the offsets
	if seed%3 == 0 {
		properties["leader.imbalance.check.interval.seconds"] = "4"
		properties["leader.imbalance.per.broker.percentage"] = "0"
	}
	configs := map[string]string{"min.insync.replicas": "2"}
	if durable {
		configs["flush.messages"] = "1"
		properties["log.flush.interval.messages"] = "1"
	}
	if seed%5 < 2 {
		configs["segment.bytes"] = "4000"
		properties["offsets.topic.segment.bytes"] = "4000"
	}

	moving := seed%4 < 2 // replicas move between the log directories of their brokers
	if moving {
		properties["log.dirs"] = "/a,/b"
	}

	s := newSimulation(t, 3, seed, logger, properties)
	up := s.within(startLimit, "all brokers run", func() bool { return s.broker(1) && s.broker(2) && s.broker(3) })
	creator := wire{process: s.clients}
	if err := errors.Join(createSimTopic(&creator, simTopic, 3, configs), limitMoves(&creator)); up && err != nil {
		s.seen.bad("create the topic: %v", err)
	}
	creator.close()
	var producers []*simProducer
	var consumers []*simConsumer
	produced, stop := make(chan struct{}), make(chan struct{})
	for p := range int32(simPartitions) {
		for i := range uint32(2) {
			l := newSimProducer(s, 2*uint32(p)+i, p)
			producers = append(producers, l)
			s.running.Go(func() { l.run(produced) })
		}
		c := newTap(s, p)
		consumers = append(consumers, c)
		s.running.Go(func() { c.run(stop) })
		s.running.Go(func() { s.observe(p+1, stop) })
	}

	silence := s.startGroups(stop)

	rnd := s.random(1)
	faults := simFaults
	if durable {
		faults = append(append(faults[:len(faults):len(faults)], powerLosses...), allPowerLosses...)
	}
	ok := s.settled() && s.deleteOffsets()
	for round := 0; ok && round < 2; round++ {
		events := s.schedule(rnd, faults, 12*time.Second)
		if moving {
			events = s.withMoves(events, s.random(uint64(300+round)), 12*time.Second)
		}
		s.play(events)
		ok = s.settled() && s.stable() && s.checkDeleted()
		if ok && !durable {
			ok = s.losePower(s.brokers[rnd.IntN(3)])
		}
	}
	close(produced)
	ok = ok && s.stable()
	silence()
	for _, g := range s.groups {
		ok = ok && g.checkFinal()
	}
	ok = ok && s.within(30*time.Second, "everything is acknowledged", func() bool {
		for _, l := range producers {
			if l.rest() != "" {
				return false
			}
		}
		return true
	})
	ok = ok && s.within(30*time.Second, "all is read", func() bool {
		_, latest := s.seen.known()
		for p, c := range consumers {
			if end := latest[p]; c.read.Load() < end || end < endOf(producers, int32(p)) {
				return false
			}
		}
		return true
	})
	// Followers may have less than consumers have read only while they are not in sync.
	ok = ok && s.within(time.Minute, "all replicas in sync", func() bool { return s.everywhere(inSync) })
	close(s.abandoned)
	close(stop)
	s.close()
	if ok {
		s.compare(producers, consumers)
		s.compareOffsets()
	} else {
		for _, g := range s.groups {
			g.noteMembers()
		}
		for _, l := range producers {
			if rest := l.rest(); rest != "" {
				t.Log(rest)
				s.noteRecords(l)
			}
		}
	}
	s.report(producers)
}

func (s *simulation) broker(id int32) bool { return s.brokers[id-1].broker() != nil }

// losePower cuts the power of a broker while there are no other faults. Without flush.messages=1,
// acknowledged records survive this only if the other brokers continue without it before it is
// back, and it has caught up before the next power failure.
func (s *simulation) losePower(b *simBroker) bool {
	// Requests that were delayed by the last faults may still remove a replica from the ISR.
	time.Sleep(2 * time.Second)
	if !s.settled() {
		return false
	}
	b.powerOff(s.random(100))
	s.note("%s loses its power, alone", b.name())
	ok := s.within(simSessionTimeout+3*time.Second, "leaders elsewhere", func() bool {
		return s.others(b, func(p *cluster.Partition) bool { return p.Leader > 0 && p.Leader != b.id && len(p.ISR) == 2 })
	})
	b.start()
	return s.settled() && ok
}

// endOf returns the minimum end offset of a partition.
func endOf(producers []*simProducer, partition int32) (end int64) {
	for _, l := range producers {
		l.mu.Lock()
		if l.partition == partition && l.acked > 0 {
			last := l.sent[l.acked-1]
			end = max(end, last.offset+int64(last.count))
		}
		l.mu.Unlock()
	}
	return end
}

func (s *simulation) report(producers []*simProducer) {
	batches, commits, generations := 0, 0, 0
	for _, l := range producers {
		batches += l.acknowledged()
	}
	for _, g := range s.groups {
		commits, generations = commits+g.acknowledgedCommits(), generations+len(g.generations)
	}
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()
	s.t.Logf("%v, %d batches acknowledged, %d ends reported, %d leaderships, %d offsets committed in %d generations",
		time.Since(s.began).Round(time.Second), batches, s.seen.responses, len(s.seen.leaders), commits, generations)
	for _, wrong := range s.seen.wrong {
		s.t.Error(wrong)
	}
	if len(s.seen.wrong) > 0 {
		s.t.Logf("seed %d:\n  %s", s.seed, s.history())
	}
}
