package broker

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/tierstatus"
)

const simSegmentBytes, simRetentionBytes = 1500, 4000

// TestTieredRetentionInBubble deletes remote segments during random faults. Afterwards each partition has about
// retention.bytes, all of which can be read, and the store has only the objects of finished copies.
func TestTieredRetentionInBubble(t *testing.T) {
	skipLong(t)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	eachSeed(t, 1, 1, func(t *testing.T, seed uint64, logger *slog.Logger) {
		s := newTieredSimulation(t, 3, seed, logger, map[string]string{"min.insync.replicas": "2", "log.flush.interval.messages": "1"})
		creator := wire{process: s.clients}
		ok := s.must("create the topic", createSimTopic(&creator, simTopic, 3, map[string]string{
			"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": fmt.Sprint(simSegmentBytes), "retention.bytes": fmt.Sprint(simRetentionBytes),
		})) && s.settled()
		creator.close()
		var producers []*simProducer
		produced, rnd := make(chan struct{}), s.random(1)
		for p := range int32(simPartitions) {
			producer := newSimProducer(s.simulation, uint32(p), p)
			producers = append(producers, producer)
			s.running.Go(func() { producer.run(produced) })
		}
		for round := 0; ok && round < 3; round++ {
			events := slices.Concat(s.schedule(rnd, slices.Concat(simFaults, powerLosses, allPowerLosses), 12*time.Second), s.schedule(rnd, s.storeFaults(), 12*time.Second))
			slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.after, b.after) })
			s.play(events)
			ok = s.settled()
		}
		close(produced)
		ok = ok && acknowledged(s.simulation, producers)
		for p := range int32(simPartitions) {
			ok = ok && s.checkRetained(p)
		}
		s.close()
		s.report(producers)
	})
}

func (s *tieredSimulation) checkRetained(partition int32) bool {
	var p tierstatus.Partition
	if !s.withinEvery(time.Second, tierLimit, fmt.Sprint("the store has only the copies of partition ", partition), func() bool {
		before, objects := p, strings.Count(strings.Join(s.objects(), " "), fmt.Sprintf("/%d/", partition))
		p = s.statusOf(partition)
		rests := p.Start == before.Start && p.End == before.End && p.Copied == before.Copied && p.BehindSegments == 0
		return rests && !p.Loading && len(p.Failures) == 0 && int64(objects) == 3*p.RemoteSegments
	}) {
		s.note("the store has %q, and the leader reports %+v", s.objects(), p)
		return false
	}
	c := newTap(s.simulation, partition)
	c.next = p.Start
	s.readUpTo(c, p.End)
	// The share of an overlapping segment is an estimate.
	if n := len(c.bytes); p.Start > 0 && n < simRetentionBytes-simSegmentBytes/2 || n > simRetentionBytes+2*simSegmentBytes {
		s.seen.bad("partition %d has %d bytes from offset %d on", partition, n, p.Start)
	}
	return true
}
