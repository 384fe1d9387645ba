package broker_test

import (
	"bytes"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// TestReplicasMoveInBubble moves all replicas of three brokers to their other log directories at the same
// time, followers and leaders, while producers write with acks=all. Meanwhile a broker stops or is killed
// and starts again, or loses its session, so the leaders change. All replicas must arrive, be in sync and
// identical, and have every acknowledged record.
func TestReplicasMoveInBubble(t *testing.T) { simulator.EachSeed(t, 3, 9, moveEverywhere) }

func moveEverywhere(t *testing.T, seed uint64, logger *slog.Logger) {
	properties := map[string]string{
		"log.dirs": "/a,/b", "replica.lag.time.max.ms": "3000", "replica.socket.timeout.ms": "2000", "request.timeout.ms": "5000",
		"controlled.shutdown.retry.backoff.ms": "500",
	}
	s := simulator.New(t, simulator.Config{Brokers: 3, Seed: seed, Logger: logger, Properties: properties})
	s.StartNodes()
	s.Watched = simulator.MainPartitions()
	up := s.AwaitBrokers()
	creator := s.NewWire()
	configs := map[string]string{"min.insync.replicas": "2", "segment.bytes": "4000"}
	if err := errors.Join(simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, configs), simulator.LimitMoves(creator)); up && err != nil {
		s.Violation("create the topic: %v", err)
	}
	creator.Close()
	rnd := s.Random(1)
	producers := s.ProduceFor(0, 5*time.Second)
	ok := s.AwaitSettled() && s.AwaitLeaders()

	wanted := map[*simulator.Node][]string{}
	for _, b := range s.Nodes {
		for _, tp := range s.Watched {
			if ok {
				wanted[b] = append(wanted[b], b.Move(tp))
			}
		}
	}
	var during []*simulator.Producer
	var produced sync.WaitGroup
	produced.Go(func() { during = s.ProduceFor(100, 5*time.Second) })
	time.Sleep(time.Duration(rnd.Int64N(int64(time.Second))))
	victim := s.Nodes[rnd.IntN(3)]
	moving := func() (n int) {
		for _, tp := range s.Watched {
			if b := victim.Broker(); b != nil {
				if _, moves := b.Parts().Store.Mover.Moving(tp); moves {
					n++
				}
			}
		}
		return n
	}
	if ok && moving() == 0 { // they have arrived already, so they move back
		for i, tp := range s.Watched {
			wanted[victim][i] = victim.Move(tp)
		}
	}
	if ok && moving() == 0 {
		s.Violation("all replicas of %s have arrived before the leaders change", victim.Name())
	}
	switch seed % 3 {
	case 0:
		s.Note("%s stops", victim.Name())
		victim.Terminate()
		victim.Restart()
	case 1:
		s.Note("%s is killed", victim.Name())
		victim.Kill()
		time.Sleep(simulator.SessionTimeout)
		victim.Start()
	case 2:
		s.Note("%s loses its session", victim.Name())
		s.ExpireSession(victim)
	}
	produced.Wait()
	producers = append(producers, during...)
	ok = ok && s.AwaitSettled() && simulator.AwaitAcknowledged(s, producers) && s.Within(5*time.Minute, "all replicas have moved", func() bool {
		for b, dirs := range wanted {
			for i, tp := range s.Watched {
				if b.DirOf(tp) != dirs[i] {
					return false
				}
			}
		}
		return true
	}) && s.AwaitSettled()
	s.Close()
	for p := range int32(simulator.MainPartitionCount) {
		if !ok {
			break
		}
		log := simulator.LogOf(s.Nodes[0].Disk, simulator.MainPartition(p))
		for _, b := range s.Nodes {
			if other := simulator.LogOf(b.Disk, simulator.MainPartition(p)); !bytes.Equal(log, other) {
				s.Violation("partition %d: the replicas of brokers 1 and %d differ: %d and %d bytes", p, b.ID, len(log), len(other))
			}
		}
		s.CheckRecords(p, log, producers)
	}
	s.Report()
}
