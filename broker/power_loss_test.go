package broker_test

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TestAllLosePowerInBubble cuts the power of all three brokers at once. They start again together
// or one after the other. With flush.messages=1, every acknowledged record survives. Without it,
// each replica loses another part of the data that was not synced, and the cluster continues with
// the most complete one. In the end each partition has a leader, the replicas are identical, and
// they have the records of the producers in order.
func TestAllLosePowerInBubble(t *testing.T) { simulator.EachSeed(t, 3, 12, losePowerEverywhere) }

func losePowerEverywhere(t *testing.T, seed uint64, logger *slog.Logger) {
	durable := seed%3 == 0
	properties := map[string]string{
		"replica.lag.time.max.ms": "3000", "replica.socket.timeout.ms": "2000", "request.timeout.ms": "5000",
		"controlled.shutdown.retry.backoff.ms": "500",
	}
	s := simulator.New(t, simulator.Config{Brokers: 3, Seed: seed, Logger: logger, Properties: properties})
	s.StartNodes()
	s.Watched = simulator.MainPartitions()
	up := s.AwaitBrokers()
	configs := map[string]string{"min.insync.replicas": "2"}
	if durable {
		configs["flush.messages"] = "1"
	}
	if seed%4 < 2 {
		configs["segment.bytes"] = "4000"
	}
	creator := s.NewWire()
	if err := simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, configs); up && err != nil {
		s.Violation("create the topic: %v", err)
	}
	creator.Close()
	rnd := s.Random(1)
	before := s.ProduceFor(0, 3*time.Second)
	ok := s.AwaitSettled() && s.AwaitLeaders() && simulator.AwaitAcknowledged(s, before)
	time.Sleep(6 * time.Second) // high watermarks are written down

	for _, b := range s.Nodes {
		b.PowerOff(rnd)
	}
	s.Note("all lose their power")
	best := survivors(s)
	for _, i := range rnd.Perm(3) {
		if seed%2 == 0 { // the first may be controller, and wait for the others
			time.Sleep(time.Duration(rnd.Int64N(int64(15 * time.Second))))
		}
		s.Nodes[i].Start()
	}
	ok = ok && s.AwaitSettled() && s.AwaitLeaders()
	var after []*simulator.Producer
	if ok {
		after = s.ProduceFor(100, 2*time.Second)
		ok = simulator.AwaitAcknowledged(s, after) && s.Within(time.Minute, "all replicas in sync", func() bool { return s.Everywhere(simulator.InSync) })
	}
	s.Close()
	if ok {
		producers := after
		if durable {
			producers = append(producers, before...)
		}
		for p := range int32(simulator.MainPartitionCount) {
			log := simulator.LogOf(s.Nodes[0].Disk, simulator.MainPartition(p))
			for _, b := range s.Nodes {
				if other := simulator.LogOf(b.Disk, simulator.MainPartition(p)); !bytes.Equal(log, other) {
					s.Violation("partition %d: the replicas of brokers 1 and %d differ: %d and %d bytes", p, b.ID, len(log), len(other))
				}
			}
			if !bytes.HasPrefix(log, best[p]) {
				s.Violation("partition %d: a replica had %d bytes when the power was back, and they are not all there", p, len(best[p]))
			}
			s.CheckRecords(p, log, producers)
		}
	}
	s.Report()
}

// survivors returns the log of the most complete replica of each partition.
func survivors(s *simulator.Cluster) (best [simulator.MainPartitionCount][]byte) {
	for p := range best {
		var logs [][]byte
		var ends []logend.End
		for _, b := range s.Nodes {
			log, end := intact(simulator.LogOf(b.Disk, simulator.MainPartition(int32(p))))
			logs, ends = append(logs, log), append(ends, end)
		}
		most := 0
		for i, end := range ends {
			if end.Above(ends[most]) {
				most = i
			}
		}
		best[p] = logs[most]
		s.Note("partition %d: the replicas end at %v", p, ends)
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
