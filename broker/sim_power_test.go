package broker

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TestAllLosePowerInBubble cuts the power of all three brokers at once. They start again together
// or one after the other. With flush.messages=1, every acknowledged record survives. Without it,
// each replica loses another part of the data that was not synced, and the cluster continues with
// the most complete one. In the end each partition has a leader, the replicas are identical, and
// they have the records of the producers in order.
func TestAllLosePowerInBubble(t *testing.T) { eachSeed(t, 3, 12, losePowerEverywhere) }

func losePowerEverywhere(t *testing.T, seed uint64, logger *slog.Logger) {
	durable := seed%3 == 0
	s := newSimulation(t, 3, seed, logger, map[string]string{
		"replica.lag.time.max.ms": "3000", "replica.socket.timeout.ms": "2000", "request.timeout.ms": "5000",
		"controlled.shutdown.retry.backoff.ms": "500",
	})
	s.replicated = s.replicated[:simPartitions]
	up := s.within(startLimit, "all brokers run", func() bool { return s.broker(1) && s.broker(2) && s.broker(3) })
	configs := map[string]string{"min.insync.replicas": "2"}
	if durable {
		configs["flush.messages"] = "1"
	}
	if seed%4 < 2 {
		configs["segment.bytes"] = "4000"
	}
	creator := wire{process: s.clients}
	if err := createSimTopic(&creator, simTopic, 3, configs); up && err != nil {
		s.seen.bad("create the topic: %v", err)
	}
	creator.close()
	rnd := s.random(1)
	before := s.produceFor(0, 3*time.Second)
	ok := s.settled() && s.served() && acknowledged(s, before)
	time.Sleep(6 * time.Second) // high watermarks are written down

	for _, b := range s.brokers {
		b.powerOff(rnd)
	}
	s.note("all lose their power")
	best := s.survivors()
	for _, i := range rnd.Perm(3) {
		if seed%2 == 0 { // the first may be controller, and wait for the others
			time.Sleep(time.Duration(rnd.Int64N(int64(15 * time.Second))))
		}
		s.brokers[i].start()
	}
	ok = ok && s.settled() && s.served()
	var after []*simProducer
	if ok {
		after = s.produceFor(100, 2*time.Second)
		ok = acknowledged(s, after) && s.within(time.Minute, "all replicas in sync", func() bool { return s.everywhere(inSync) })
	}
	close(s.abandoned)
	s.close()
	if ok {
		producers := after
		if durable {
			producers = append(producers, before...)
		}
		for p := range int32(simPartitions) {
			log := logOf(s.brokers[0].disk, simPartition(p))
			for _, b := range s.brokers {
				if other := logOf(b.disk, simPartition(p)); !bytes.Equal(log, other) {
					s.seen.bad("partition %d: the replicas of brokers 1 and %d differ: %d and %d bytes", p, b.id, len(log), len(other))
				}
			}
			if !bytes.HasPrefix(log, best[p]) {
				s.seen.bad("partition %d: a replica had %d bytes when the power was back, and they are not all there", p, len(best[p]))
			}
			s.checkRecords(p, log, producers)
		}
	}
	for _, wrong := range s.seen.wrong {
		t.Error(wrong)
	}
	if len(s.seen.wrong) > 0 {
		t.Logf("seed %d:\n  %s", seed, s.history())
	}
}

// produceFor runs a producer for each partition for a while. They start from a given number.
func (s *simulation) produceFor(number uint32, length time.Duration) (producers []*simProducer) {
	stop := make(chan struct{})
	for p := range int32(simPartitions) {
		l := newSimProducer(s, number+uint32(p), p)
		producers = append(producers, l)
		s.running.Go(func() { l.run(stop) })
	}
	time.Sleep(length)
	close(stop)
	return producers
}

// acknowledged waits until each producer has sent batches, and all are acknowledged.
func acknowledged(s *simulation, producers []*simProducer) bool {
	waits := func(l *simProducer) bool { return l.rest() != "" || l.acknowledged() == 0 }
	if s.within(30*time.Second, "everything is acknowledged", func() bool { return !slices.ContainsFunc(producers, waits) }) {
		return true
	}
	for _, l := range producers {
		if waits(l) {
			s.note("%s", cmp.Or(l.rest(), fmt.Sprintf("producer %d has sent nothing", l.number)))
		}
	}
	return false
}

// served waits until every partition has a leader that knows its role.
func (s *simulation) served() bool {
	return s.within(simSessionTimeout+3*time.Second, "leaders that lead", func() bool {
		for _, tp := range s.replicated {
			leaders := 0
			for _, m := range s.brokers {
				if b := m.broker(); b != nil && b.leads(tp) {
					leaders++
				}
			}
			if leaders != 1 {
				return false
			}
		}
		return true
	})
}

func (b *Broker) leads(tp protocol.TopicPartition) bool {
	p, err := b.parts.replicas.Partition(tp)
	if err != nil {
		return false
	}
	_, leads := p.Leads()
	return leads
}

// survivors returns the log of the most complete replica of each partition.
func (s *simulation) survivors() (best [simPartitions][]byte) {
	for p := range best {
		var logs [][]byte
		var ends []logend.End
		for _, b := range s.brokers {
			log, end := intact(logOf(b.disk, simPartition(int32(p))))
			logs, ends = append(logs, log), append(ends, end)
		}
		most := 0
		for i, end := range ends {
			if end.Above(ends[most]) {
				most = i
			}
		}
		best[p] = logs[most]
		s.note("partition %d: the replicas end at %v", p, ends)
	}
	return best
}

// intact returns the part of a log before the first batch that is damaged or out of order.
func intact(log []byte) ([]byte, logend.End) {
	end := logend.End{Epoch: logend.UnknownEpoch}
	size := 0
	for rest := log; len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err != nil || b.CheckCRC() != nil || b.BaseOffset() != end.Offset {
			break
		}
		end = logend.End{Epoch: b.LeaderEpoch(), Offset: b.NextOffset()}
		rest = next
		size += len(b)
	}
	return log[:size], end
}

// allPowerLosses lose data that was not synced on all brokers at the same time.
var allPowerLosses = []simFault{
	{2, "all lose their power", func(s *simulation, rnd *rand.Rand) (string, func()) {
		for _, b := range s.brokers {
			b.powerOff(rnd)
		}
		first := s.brokers[rnd.IntN(len(s.brokers))]
		first.start()
		return "every broker", func() {
			for _, b := range s.brokers {
				b.start()
			}
		}
	}},
}
