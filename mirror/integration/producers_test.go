package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
)

// rawProducer writes batches of one record to t-0, and remembers their offsets.
type rawProducer struct {
	id      int64
	epoch   int16
	first   int32 // sequence number
	offsets []int64
}

func (p *rawProducer) send(s *site, batch int) (int64, error) {
	return s.send(record.NewBuilder().SetProducer(p.id, p.epoch, p.first+int32(batch)), "key")
}

// write fails unless the batches get new offsets.
func (p *rawProducer) write(s *site, batches int) {
	s.Helper()
	for range batches {
		end := s.log().EndOffset()
		if offset, err := p.send(s, len(p.offsets)); offset != end || err != nil {
			s.Fatalf("%+v got offset %d and %v, want %d", p, offset, err, end)
		}
		p.offsets = append(p.offsets, end)
	}
}

// retry fails unless the last batches are duplicates, and a gap is refused.
func (p *rawProducer) retry(s *site, batches int) {
	s.Helper()
	if len(p.offsets) == 0 {
		return
	}
	for i := max(len(p.offsets)-batches, 0); i < len(p.offsets); i++ {
		if offset, err := p.send(s, i); offset != p.offsets[i] || err != nil {
			s.Fatalf("batch %d of %+v got offset %d and %v in a retry", i, p, offset, err)
		}
	}
	if _, err := p.send(s, len(p.offsets)+1); !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		s.Fatalf("%+v got %v after a gap", p, err)
	}
}

// sameIDs writes with producers at the source, and returns producers of the target that have their ids.
func sameIDs(source, target *site) (own []*rawProducer) {
	target.producerID(nil) // it has now handed out a block of ids
	for id, c := range []struct {
		theirs, ours rawProducer
		batches      int
	}{
		{batches: 1},
		{batches: 4},
		{batches: 7},
		{batches: 3, theirs: rawProducer{first: 1}},
		{batches: 3, theirs: rawProducer{epoch: 7}},
		{batches: 3, ours: rawProducer{epoch: 7, first: 2}},
		{batches: 3, ours: rawProducer{first: 40}},
	} {
		c.theirs.id, c.ours.id = int64(id), int64(id)
		c.theirs.write(source, c.batches)
		own = append(own, &c.ours)
	}
	return own
}

// takeTurns lets the producers write, with an event before each batch and its retries. The event returns the leader.
func takeTurns(producers []*rawProducer, retried int, event func() *site) {
	for range 4 {
		leader := event()
		for _, p := range producers {
			p.retry(leader, retried)
			p.write(leader, 1)
			p.retry(leader, 1)
		}
	}
}

func (s *site) restartWithoutSnapshots() {
	h := s.host.AfterKill(s.T)
	entries, err := h.Disk.ReadDir("/a/t-0")
	s.must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".snapshot") {
			s.must(h.Disk.Remove("/a/t-0/" + e.Name()))
		}
	}
	s.continueOn(h)
}

func TestOwnProducersWriteBesideCopiedOnes(t *testing.T) {
	for name, event := range map[string]func(*site){
		"no event":     func(*site) {},
		"restart":      func(s *site) { s.continueOn(s.host) },
		"no snapshots": (*site).restartWithoutSnapshots,
	} {
		t.Run(name, func(t *testing.T) {
			withSites(t, nil, func(t *testing.T, source, target *site) {
				own := sameIDs(source, target)
				target.follow(source)
				target.failOver()
				takeTurns(own, 5, func() *site {
					event(target)
					rounds()
					return target
				})
			})
		})
	}
}

func TestOwnProducersWriteBesideCompactedOnes(t *testing.T) {
	withSites(t, map[string]string{"cleanup.policy": "compact"}, func(t *testing.T, source, target *site) {
		own := sameIDs(source, target)
		target.follow(source)
		target.failOver()
		target.must(errors.Join(target.set("segment.ms", "1000"), target.set("min.cleanable.dirty.ratio", "0")))
		takeTurns(own, 1, func() *site {
			rounds()
			target.write("key")
			cleaned := target.log().Compactor.CleanedOffset()
			time.Sleep(40 * time.Second)
			if target.log().Compactor.CleanedOffset() <= cleaned {
				t.Fatal("the cleaner has not run")
			}
			target.restartWithoutSnapshots()
			rounds()
			return target
		})
	})
}

// A follower has the batches of both producers in one state when it begins to lead.
func TestOwnProducersSurviveChangesOfLeaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, map[string]string{"auto.leader.rebalance.enable": "false"})
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		own := sameIDs(source, members[1])
		members[1].follow(source, mirrorconfig.ReplicationFactor, "2")
		members[1].failOver()
		leader := func() *site { return members[members[1].mirror().Topics[0].Partitions[0].Leader] }
		takeTurns(own, 5, func() *site {
			former := leader()
			former.stop()
			rounds()
			former.start()
			rounds()
			next := leader()
			if next == former {
				t.Fatal("the leader has not changed")
			}
			return next
		})
	})
}

// On the way back, each cluster gets batches of both with the same ids.
func TestOwnProducersWriteAfterTheWayBack(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.producerID(nil)
		target.producerID(nil)
		first, second := &rawProducer{}, &rawProducer{}
		first.write(source, 2)
		target.follow(source)
		target.failOver()
		second.write(target, 4)
		source.turnTo(target)
		source.followAgain()
		source.expectCopyOf(target)
		source.failOver()
		first.write(source, 4)
		first.retry(source, 4)

		target.followAgain()
		target.expectCopyOf(source)
		target.failOver()
		second.write(target, 1)
		second.retry(target, 1)
	})
}

func TestOwnTransactionsGoOnInAPromotedTopic(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"version 1": kversion.V3_9_0(), "version 2": kversion.Stable()} {
		for _, open := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, open at the source: %t", name, open), func(t *testing.T) {
				withSites(t, nil, func(t *testing.T, source, target *site) {
					own := target.host.Client(t, kgo.SeedBrokers(target.address), kgo.TransactionalID("own"), kgo.MaxVersions(versions))
					defer own.Close()
					id, _, err := own.ProducerID(t.Context())
					target.must(err)
					source.writeLateEpochs(id, open)
					target.follow(source)
					target.failOver()
					for range 2 {
						target.must(own.BeginTransaction())
						target.must(own.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
						target.continueOn(target.host)
						rounds()
						target.must(own.EndTransaction(t.Context(), kgo.TryCommit))
						rounds()
					}
					end := int64(5)
					if open {
						end += 2
					}
					if target.expect(mirrorstatus.Promoted, 0, end); target.log().LastStableOffset() != end {
						t.Errorf("the last stable offset is %d, want %d", target.log().LastStableOffset(), end)
					}
				})
			})
		}
	}
}

// writeLateEpochs gives a producer id a high epoch and a high coordinator epoch in t-0.
func (s *site) writeLateEpochs(id int64, leaveOpen bool) {
	const epoch = 50
	p, err := s.broker.Parts().Replicas.Partition(protocol.TopicPartition{Topic: "t"})
	s.must(err)
	written := make(chan error, 1)
	p.AppendMarker(replica.TxnMarker{ProducerID: id, Epoch: epoch, CoordinatorEpoch: 9}, func(_ int64, err error) { written <- err })
	s.must(<-written)
	if !leaveOpen {
		return
	}
	verification, _, err := p.BeginVerification(id, epoch, 0)
	s.must(err)
	verification.End(true)
	builder := record.NewBuilder().SetProducer(id, epoch, 0).SetTransactional(true)
	builder.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := builder.Build()
	s.must(err)
	_, err = p.Append(batch, replica.AppendRequest{Origin: record.Client, ProduceVersion: 9, Acks: replica.AcksLeader})
	s.must(err)
}
