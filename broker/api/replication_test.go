package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

var t0 = protocol.TopicPartition{Topic: "t", Partition: 0}

func oneRecord(value string) []byte {
	b := record.NewBuilder()
	b.Append(1_700_000_000_000, nil, []byte(value))
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// nextOffset returns the offset after the last batch.
func nextOffset(t testing.TB, batches []byte) (next int64) {
	t.Helper()
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			t.Fatal(err)
		}
		next, batches = b.NextOffset(), rest
	}
	return next
}

// waitIdle waits long enough for the followers' next fetches.
func waitIdle() { time.Sleep(3 * time.Second) }

// appendFive appends five records on broker 1, which must lead the partition. It waits until
// they are replicated.
func (ns *nodes) appendFive(tp protocol.TopicPartition) {
	ns.t.Helper()
	for range 5 {
		ns.append(1, tp, "record")
	}
	waitIdle()
}

// same fails unless the replicas end at end and are byte-identical.
func (ns *nodes) same(tp protocol.TopicPartition, end int64, ids ...int32) {
	ns.t.Helper()
	for _, id := range ids {
		log := ns.log(id, tp)
		if log.EndOffset() != end {
			ns.t.Errorf("broker %d: %v ends at %d, want %d", id, tp, log.EndOffset(), end)
		}
		if a, b := ns.bytes(ids[0], tp, log.StartOffset(), end), ns.bytes(id, tp, log.StartOffset(), end); !bytes.Equal(a, b) {
			ns.t.Errorf("the logs of the brokers %d and %d differ: %d and %d bytes", ids[0], id, len(a), len(b))
		}
	}
}

func TestFollowersReplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 3)
		ns.create(t0, 1, 2, 3)
		for i := range 20 {
			ns.append(1, t0, fmt.Sprint("record ", i))
		}
		waitIdle()
		ns.same(t0, 20, 1, 2, 3)
		for id := range ns.brokers {
			if hw := ns.log(id, t0).HighWatermark(); hw != 20 {
				t.Errorf("broker %d: high watermark %d, want 20", id, hw)
			}
		}
		if isr := ns.isr(t0); !slices.Equal(isr, []int32{1, 2, 3}) || len(ns.alters) > 0 {
			t.Errorf("ISR %v after %d requests, want [1 2 3] without a request", isr, len(ns.alters))
		}
	})
}

// Records that only the old leader has are truncated when it returns as a follower. Then the
// replicas are identical again.
func TestDivergedReplicaIsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		for range 3 {
			ns.append(1, t0, "common")
		}
		waitIdle()
		ns.network.setApart(1, 2, true)
		ns.append(1, t0, "lost")
		ns.append(1, t0, "lost")
		ns.lead(t0, 2)
		ns.network.setApart(1, 2, false)
		ns.append(2, t0, "kept")
		waitIdle()
		ns.same(t0, 4, 1, 2)
		ns.lead(t0, 1) // it leads without writing, so its epoch has no records
		ns.lead(t0, 2)
		ns.append(2, t0, "kept, too")
		waitIdle()
		ns.same(t0, 5, 1, 2)
		if hw := ns.log(1, t0).HighWatermark(); hw != 5 {
			t.Errorf("high watermark %d, want 5", hw)
		}
	})
}

// A follower was the leader in an epoch without records, and no other broker knows this epoch.
// The comparison of epochs with the new leader must end.
func TestEpochWithoutRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		ns.append(1, t0, "common")
		waitIdle()
		ns.mu.Lock()
		ns.partitions[t0].leader, ns.partitions[t0].epoch, ns.partitions[t0].version = 2, 1, 1
		ns.mu.Unlock()
		ns.send(t0, 2) // broker 1 never learns of epoch 1
		ns.lead(t0, 1)
		ns.append(1, t0, "more")
		waitIdle()
		ns.same(t0, 2, 1, 2)
	})
}

// A new replica begins at the start offset of the leader's log.
func TestReplicaFromNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1)
		for range 10 {
			ns.append(1, t0, "record")
		}
		if _, _, err := ns.partition(1, t0).DeleteRecords(6); err != nil {
			t.Fatal(err)
		}
		ns.mu.Lock()
		ns.partitions[t0].replicas = []int32{1, 2}
		ns.mu.Unlock()
		ns.lead(t0, 1)
		waitIdle()
		ns.same(t0, 10, 1, 2)
		log := ns.log(2, t0)
		if log.StartOffset() != 6 || log.HighWatermark() != 10 {
			t.Errorf("the log starts at %d with high watermark %d, want 6 and 10", log.StartOffset(), log.HighWatermark())
		}
		if isr := ns.isr(t0); !slices.Equal(isr, []int32{1, 2}) {
			t.Errorf("ISR %v, want [1 2]", isr)
		}
	})
}

// When the leader's log start offset moves, the followers' moves, too (KIP-107).
func TestLogStartIsPropagated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		ns.appendFive(t0)
		if _, _, err := ns.partition(1, t0).DeleteRecords(3); err != nil {
			t.Fatal(err)
		}
		waitIdle()
		if start := ns.log(2, t0).StartOffset(); start != 3 {
			t.Errorf("the follower's log starts at %d, want 3", start)
		}
	})
}

// After an unclean election, the leader's log may end before its follower's. The follower must
// still follow it.
func TestFollowerAheadOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		ns.append(1, t0, "common")
		waitIdle()
		ns.network.setApart(1, 2, true)
		for range 4 {
			ns.append(1, t0, "lost")
		}
		ns.lead(t0, 2, 2)
		ns.network.setApart(1, 2, false)
		waitIdle()
		ns.same(t0, 1, 1, 2)
		ns.append(2, t0, "next")
		waitIdle()
		ns.same(t0, 2, 1, 2)
	})
}

// A follower that is down leaves the ISR after replica.lag.time.max.ms, and not before. It
// joins the ISR again when it has caught up.
func TestShrinkAndExpand(t *testing.T) {
	idle := time.Hour / time.Duration(race.Every(t))
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 3)
		ns.create(t0, 1, 2, 3)
		ns.append(1, t0, "first")
		waitIdle()
		time.Sleep(idle) // there are no new records, so no follower lags behind
		ns.kill(3, nil)
		ns.append(1, t0, "second")
		time.Sleep(29 * time.Second)
		if isr := ns.isr(t0); len(isr) != 3 {
			t.Fatalf("ISR %v after 29 s, want all three brokers", isr)
		}
		if hw := ns.log(1, t0).HighWatermark(); hw != 1 {
			t.Errorf("high watermark %d while one replica is missing, want 1", hw)
		}
		time.Sleep(17 * time.Second)
		if isr := ns.isr(t0); !slices.Equal(isr, []int32{1, 2}) {
			t.Fatalf("ISR %v after 46 s, want [1 2]", isr)
		}
		if hw := ns.log(1, t0).HighWatermark(); hw != 2 {
			t.Errorf("high watermark %d, want 2", hw)
		}
		ns.start(3)
		ns.send(t0, 3)
		waitIdle()
		ns.same(t0, 2, 1, 2, 3)
		if isr := ns.isr(t0); len(isr) != 3 {
			t.Errorf("ISR %v, want all three brokers", isr)
		}
		for _, req := range ns.alters {
			if p := req.Topics[0].Partitions[0]; req.BrokerID != 1 || req.BrokerEpoch != ns.brokers[1].epoch.Load() || len(p.NewEpochISR) != len(p.NewISR) {
				t.Errorf("request %+v, want the broker's epoch and a broker epoch for each member", req)
			}
		}
	})
}

// The first record after a long idle time does not remove followers from the ISR.
func TestIdlePartitionKeepsItsFollowers(t *testing.T) {
	rounds := 10 / race.Every(t)
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		for range rounds {
			time.Sleep(14 * time.Minute)
			ns.append(1, t0, "record")
			time.Sleep(time.Second)
		}
		if len(ns.alters) > 0 {
			t.Errorf("%d requests to change the ISR, want none", len(ns.alters))
		}
	})
}

// A follower that has registered again, for example after its session ended, reports its new
// broker epoch to the leader. It also does so for idle partitions, because the controller
// refuses ISR members with an old broker epoch (KIP-903).
func TestIdleFollowerRegistersAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		registered := ns.brokers[2].epoch.Load() + 10
		ns.onAlter = func(req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
			p := req.Topics[0].Partitions[0]
			if !slices.ContainsFunc(p.NewEpochISR, func(m kmsg.AlterPartitionRequestTopicPartitionNewEpochISR) bool {
				return m.BrokerID == 2 && m.BrokerEpoch < registered
			}) {
				return nil, nil
			}
			refused := kmsg.AlterPartitionResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.IneligibleReplica.Code}
			return &kmsg.AlterPartitionResponse{Topics: []kmsg.AlterPartitionResponseTopic{
				{TopidID: req.Topics[0].TopicID, Partitions: []kmsg.AlterPartitionResponseTopicPartition{refused}}}}, nil
		}
		ns.create(t0, 1, 2)
		ns.lead(t0, 1, 1) // the controller has noticed the end of the session
		time.Sleep(time.Minute)
		if isr := ns.isr(t0); len(isr) != 1 {
			t.Fatalf("ISR %v, want one broker", isr)
		}
		ns.brokers[2].epoch.Store(registered)
		time.Sleep(time.Minute)
		if isr := ns.isr(t0); len(isr) != 2 {
			t.Errorf("ISR %v, want two brokers", isr)
		}
	})
}

// With flush.messages=1 a follower reports only records that it has synced to disk.
func TestFollowerSyncsBeforeItTells(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2, "log.flush.interval.messages=1", "log.flush.scheduler.interval.ms=3600000")
		ns.create(t0, 1, 2)
		ns.appendFive(t0)
		if log := ns.log(2, t0); log.EndOffset() != 5 || log.Durability.End() != 5 {
			t.Errorf("the follower's log ends at %d and is durable to %d, want 5 for both", log.EndOffset(), log.Durability.End())
		}
		if hw := ns.log(1, t0).HighWatermark(); hw != 5 {
			t.Errorf("high watermark %d, want 5", hw)
		}
	})
}

// DeleteRecords is complete when the followers' logs begin at the new offset, too.
func TestDeleteRecordsWaitsForFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2)
		ns.create(t0, 1, 2)
		ns.appendFive(t0)
		target, low, err := ns.partition(1, t0).DeleteRecords(3)
		if err != nil || target != 3 || low != 0 {
			t.Fatalf("target %d, low watermark %d, error %v; want 3 and 0", target, low, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if low, err = ns.partition(1, t0).AwaitLowWatermark(ctx, target); err != nil || low != 3 || time.Since(began) > 2*time.Second {
			t.Errorf("low watermark %d, error %v after %v; want 3 within 2s", low, err, time.Since(began))
		}
		fsys, dir := ns.disk(2)
		saved, err := vfs.ReadFile(fsys, filepath.Join(dir, "log-start-offset-checkpoint"), 1000)
		if strings.TrimSpace(string(saved)) != "0\n1\nt 0 3" {
			t.Errorf("the follower reported its log start before it stored it: checkpoint %q, error %v", saved, err)
		}
		ns.network.setApart(1, 2, true)
		target, _, _ = ns.partition(1, t0).DeleteRecords(4)
		if _, err = ns.partition(1, t0).AwaitLowWatermark(ctx, target); !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("without the follower: error %v, want RequestTimedOut", err)
		}
	})
}
