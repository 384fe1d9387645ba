package broker

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestReplicasMoveInBubble moves all replicas of three brokers to their other log directories at the same
// time, followers and leaders, while producers write with acks=all. Meanwhile a broker stops or is killed
// and starts again, or loses its session, so the leaders change. All replicas must arrive, be in sync and
// identical, and have every acknowledged record.
func TestReplicasMoveInBubble(t *testing.T) { eachSeed(t, 3, 9, moveEverywhere) }

func moveEverywhere(t *testing.T, seed uint64, logger *slog.Logger) {
	s := newSimulation(t, 3, seed, logger, map[string]string{
		"log.dirs": "/a,/b", "replica.lag.time.max.ms": "3000", "replica.socket.timeout.ms": "2000", "request.timeout.ms": "5000",
		"controlled.shutdown.retry.backoff.ms": "500",
	})
	s.replicated = s.replicated[:simPartitions]
	up := s.within(startLimit, "all brokers run", func() bool { return s.broker(1) && s.broker(2) && s.broker(3) })
	creator := wire{process: s.clients}
	configs := map[string]string{"min.insync.replicas": "2", "segment.bytes": "4000"}
	if err := errors.Join(createSimTopic(&creator, simTopic, 3, configs), limitMoves(&creator)); up && err != nil {
		s.seen.bad("create the topic: %v", err)
	}
	creator.close()
	rnd := s.random(1)
	producers := s.produceFor(0, 5*time.Second)
	ok := s.settled() && s.served()

	wanted := map[*simBroker][]string{}
	for _, b := range s.brokers {
		for _, tp := range s.replicated {
			if ok {
				wanted[b] = append(wanted[b], b.move(tp))
			}
		}
	}
	var during []*simProducer
	var produced sync.WaitGroup
	produced.Go(func() { during = s.produceFor(100, 5*time.Second) })
	time.Sleep(time.Duration(rnd.Int64N(int64(time.Second))))
	victim := s.brokers[rnd.IntN(3)]
	moving := func() (n int) {
		for _, tp := range s.replicated {
			if b := victim.broker(); b != nil {
				if _, moves := b.parts.store.Mover.Moving(tp); moves {
					n++
				}
			}
		}
		return n
	}
	if ok && moving() == 0 { // they have arrived already, so they move back
		for i, tp := range s.replicated {
			wanted[victim][i] = victim.move(tp)
		}
	}
	if ok && moving() == 0 {
		s.seen.bad("all replicas of %s have arrived before the leaders change", victim.name())
	}
	switch seed % 3 {
	case 0:
		s.note("%s stops", victim.name())
		victim.terminate()
		victim.restart()
	case 1:
		s.note("%s is killed", victim.name())
		victim.kill()
		time.Sleep(simSessionTimeout)
		victim.start()
	case 2:
		s.note("%s loses its session", victim.name())
		s.expire(victim)
	}
	produced.Wait()
	producers = append(producers, during...)
	ok = ok && s.settled() && acknowledged(s, producers) && s.within(5*time.Minute, "all replicas have moved", func() bool {
		for b, dirs := range wanted {
			for i, tp := range s.replicated {
				if b.dirOf(tp) != dirs[i] {
					return false
				}
			}
		}
		return true
	}) && s.settled()
	close(s.abandoned)
	s.close()
	for p := range int32(simPartitions) {
		if !ok {
			break
		}
		log := logOf(s.brokers[0].disk, simPartition(p))
		for _, b := range s.brokers {
			if other := logOf(b.disk, simPartition(p)); !bytes.Equal(log, other) {
				s.seen.bad("partition %d: the replicas of brokers 1 and %d differ: %d and %d bytes", p, b.id, len(log), len(other))
			}
		}
		s.checkRecords(p, log, producers)
	}
	for _, wrong := range s.seen.wrong {
		t.Error(wrong)
	}
	if len(s.seen.wrong) > 0 {
		t.Logf("seed %d:\n  %s", seed, s.history())
	}
}

// limitMoves makes moves between log directories so slow that faults come meanwhile.
func limitMoves(w *wire) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	all := kmsg.NewIncrementalAlterConfigsRequestResource()
	all.ResourceType = kmsg.ConfigResourceTypeBroker // without a name: the default of all brokers
	all.Configs = append(all.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
		Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: kmsg.StringPtr("2000"),
	})
	req.Resources = append(req.Resources, all)
	response, err := w.ask(1, req, 0, 5*time.Second)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// withMoves adds moves of random replicas to a schedule.
func (s *simulation) withMoves(events []event, rnd *rand.Rand, length time.Duration) []event {
	for range 12 {
		b, tp := s.brokers[rnd.IntN(len(s.brokers))], s.replicated[rnd.IntN(len(s.replicated))]
		events = append(events, event{time.Duration(rnd.Int64N(int64(length))), func() { b.move(tp) }})
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.after, b.after) })
	return events
}

// dirOf returns the log directory of a replica, or "" if the broker does not have it now.
func (b *simBroker) dirOf(tp protocol.TopicPartition) string {
	running := b.broker()
	if running == nil {
		return ""
	}
	log, ok := running.parts.store.Log(tp)
	if !ok {
		return ""
	}
	return log.Disk().Path()
}

// move begins to move a replica to the other log directory of the broker, which it returns.
func (b *simBroker) move(tp protocol.TopicPartition) (to string) {
	switch b.dirOf(tp) {
	case "/a":
		to = "/b"
	case "/b":
		to = "/a"
	default:
		return ""
	}
	err := b.broker().parts.replicas.MoveToDir(tp, to)
	b.s.note("%s moves %v to %s, error %v", b.name(), tp, to, err)
	return to
}
