package integration

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

const segmentBytes, retentionBytes = 1500, 4000

// TestTieredRetentionInBubble deletes remote segments during random faults. Afterwards each partition has about
// retention.bytes, all of which can be read, and the store has only the objects of finished uploads.
func TestTieredRetentionInBubble(t *testing.T) {
	simulator.SkipLong(t)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	simulator.EachSeed(t, 1, 1, func(t *testing.T, seed uint64, logger *slog.Logger) {
		s := newTieredCluster(t, 3, seed, logger, map[string]string{"min.insync.replicas": "2", "log.flush.interval.messages": "1"})
		creator := s.NewWire()
		ok := s.Succeeded("create the topic", simulator.CreateSpreadTopic(creator, simulator.MainTopic, 3, map[string]string{
			"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": fmt.Sprint(segmentBytes), "retention.bytes": fmt.Sprint(retentionBytes),
		})) && s.AwaitSettled()
		creator.Close()
		var producers []*simulator.Producer
		produced, rnd := make(chan struct{}), s.Random(1)
		for p := range int32(simulator.MainPartitionCount) {
			producer := simulator.NewProducer(s.Cluster, uint32(p), p)
			producers = append(producers, producer)
			s.Go(func() { producer.Run(produced) })
		}
		for round := 0; ok && round < 3; round++ {
			events := slices.Concat(s.Schedule(rnd, slices.Concat(simulator.Faults, simulator.PowerLosses, simulator.AllPowerLosses), 12*time.Second), s.Schedule(rnd, s.storeFaults(), 12*time.Second))
			slices.SortStableFunc(events, func(a, b simulator.Event) int { return cmp.Compare(a.After, b.After) })
			s.Play(events)
			ok = s.AwaitSettled()
		}
		close(produced)
		ok = ok && simulator.AwaitAcknowledged(s.Cluster, producers)
		for p := range int32(simulator.MainPartitionCount) {
			ok = ok && s.checkRetained(p)
		}
		s.close()
		s.Report()
	})
}

func (s *tieredCluster) checkRetained(partition int32) bool {
	var p tierstatus.Partition
	if !s.WithinEvery(time.Second, tierLimit, fmt.Sprint("the store has only the remote segments of partition ", partition), func() bool {
		before, objects := p, strings.Count(strings.Join(s.objects(), " "), fmt.Sprintf("/%d/", partition))
		p = s.statusOf(partition)
		rests := p.Start == before.Start && p.End == before.End && p.Uploaded == before.Uploaded && p.BehindSegments == 0
		return rests && !p.Loading && len(p.Failures) == 0 && int64(objects) == 3*p.RemoteSegments
	}) {
		s.Note("the store has %q, and the leader reports %+v", s.objects(), p)
		return false
	}
	c := simulator.NewConsumer(s.Cluster, partition)
	c.Next = p.Start
	s.readUpTo(c, p.End)
	// The share of an overlapping segment is an estimate.
	if n := len(c.Bytes); p.Start > 0 && n < retentionBytes-segmentBytes/2 || n > retentionBytes+2*segmentBytes {
		s.Violation("partition %d has %d bytes from offset %d on", partition, n, p.Start)
	}
	return true
}
