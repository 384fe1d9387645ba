package broker_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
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
func TestClusterInBubble(t *testing.T) { simulator.EachSeed(t, 3, 24, simulate) }

func simulate(t *testing.T, seed uint64, logger *slog.Logger) {
	// What all rounds of a seed have in common.
	durable := seed%2 == 0 // acknowledged means synced
	properties := map[string]string{
		"replica.lag.time.max.ms":              "3000",
		"replica.socket.timeout.ms":            "2000", // else a half-open connection to a leader takes 30 s
		"request.timeout.ms":                   "5000", // which a broker that cannot hand over waits for
		"controlled.shutdown.retry.backoff.ms": "500",
	}
	properties["offsets.topic.num.partitions"] = fmt.Sprint(simulator.OffsetsPartitionCount)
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

	s := simulator.New(t, simulator.Config{Brokers: 3, Seed: seed, Logger: logger, Properties: properties})
	s.Watched = append(simulator.MainPartitions(), simulator.OffsetsPartitions()...)
	groups := simulator.NewGroups(s)
	observer := simulator.NewObserver(s)
	s.StartNodes()
	up := s.AwaitBrokers()
	creator := s.NewWire()
	if err := errors.Join(simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, configs), simulator.LimitMoves(creator)); up && err != nil {
		s.Violation("create the topic: %v", err)
	}
	creator.Close()
	var producers []*simulator.Producer
	var consumers []*simulator.Consumer
	produced, stop := make(chan struct{}), make(chan struct{})
	for p := range int32(simulator.MainPartitionCount) {
		for i := range uint32(2) {
			l := simulator.NewProducer(s, 2*uint32(p)+i, p)
			producers = append(producers, l)
			s.Go(func() { l.Run(produced) })
		}
		c := simulator.NewConsumer(s, p)
		consumers = append(consumers, c)
		s.Go(func() { c.Run(stop) })
		s.Go(func() { observer.Run(p+1, stop) })
	}

	silence := groups.Start(stop)

	rnd := s.Random(1)
	faults := simulator.Faults
	if durable {
		faults = slices.Concat(faults, simulator.PowerLosses, simulator.AllPowerLosses)
	}
	ok := s.AwaitSettled() && s.DeleteOffsets()
	for round := 0; ok && round < 2; round++ {
		events := s.Schedule(rnd, faults, 12*time.Second)
		if moving {
			events = s.WithMoves(events, s.Random(uint64(300+round)), 12*time.Second)
		}
		s.Play(events)
		ok = s.AwaitSettled() && groups.AwaitStable() && s.CheckDeletedOffsets()
		if ok && !durable {
			ok = s.LosePowerAlone(s.Nodes[rnd.IntN(3)])
		}
	}
	close(produced)
	ok = ok && groups.AwaitStable()
	silence()
	ok = ok && groups.CheckFinalOffsets()
	ok = ok && simulator.AwaitAcknowledged(s, producers)
	ok = ok && s.Within(30*time.Second, "all is read", func() bool {
		latest := observer.Ends()
		for p, c := range consumers {
			if end := latest[p]; c.Read.Load() < end || end < simulator.EndOf(producers, int32(p)) {
				return false
			}
		}
		return true
	})
	// Followers may have less than consumers have read only while they are not in sync.
	ok = ok && s.Within(time.Minute, "all replicas in sync", func() bool { return s.Everywhere(simulator.InSync) })
	close(stop)
	s.Close()
	if ok {
		s.CheckReplicas(producers, consumers)
		s.CheckOffsetReplicas()
	} else {
		groups.NoteMembers()
		for _, l := range producers {
			if rest := l.Outstanding(); rest != "" {
				t.Log(rest)
				s.NoteRecords(l)
			}
		}
	}
	batches := 0
	for _, l := range producers {
		batches += l.Acknowledged()
	}
	t.Logf("%v, %d batches acknowledged, %s, %s", s.Elapsed().Round(time.Second), batches, observer.Summary(), groups.Summary())
	s.Report()
}
