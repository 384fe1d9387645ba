package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/replica"
)

// elector is a controller that, like Kafka's, knows which replicas of t0 have reported a failed
// disk.
type elector struct {
	*nodes
	mu      sync.Mutex
	offline map[int32]bool
	asking  sync.WaitGroup
	rounds  int
}

// newElector replicates ten records to three brokers, and stops these.
func newElector(t *testing.T) *elector {
	e := &elector{nodes: newNodes(t, 3), offline: map[int32]bool{}}
	e.onLookAgain = func(id int32) { e.asking.Go(func() { e.tell(id) }) }
	t.Cleanup(func() {
		synctest.Wait() // a broker that has just appended a gap is about to ask
		e.asking.Wait()
	})
	e.create(t0, 1, 2, 3)
	for range 10 {
		e.append(1, t0, "record")
	}
	time.Sleep(10 * time.Second) // until the high watermark is stored
	for id := range int32(3) {
		e.stop(id + 1)
	}
	return e
}

// leave keeps this many of the ten records of a stopped broker, like a power failure.
func (e *elector) leave(id int32, records int64) {
	e.t.Helper()
	f, err := e.disks[id].OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	if err != nil {
		e.t.Fatal(err)
	}
	size, _ := f.Size()
	if err := errors.Join(f.Truncate(size*records/10), f.Close(), e.disks[id].Remove("/data/.kafka_cleanshutdown")); err != nil {
		e.t.Fatal(err)
	}
}

// tell sends a broker its role. If the broker reports a failed disk, the first in-sync replica
// that is online becomes the leader.
func (e *elector) tell(id int32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.rounds++; e.rounds > 30 {
		e.t.Error("the elections do not end")
		return
	}
	err := e.trySend(t0, id)
	if was := e.offline[id]; !errors.Is(err, kerr.KafkaStorageError) {
		if err == nil {
			delete(e.offline, id)
		}
		return
	} else if was {
		return
	}
	e.offline[id] = true
	e.nodes.mu.Lock()
	d := e.partitions[t0]
	if len(d.isr) > 1 {
		d.isr = slices.DeleteFunc(slices.Clone(d.isr), func(member int32) bool { return member == id })
	}
	if d.leader == id {
		d.leader = -1
		for _, r := range d.isr {
			if !e.offline[r] && e.brokers[r] != nil && d.leader < 0 {
				d.leader = r
			}
		}
	}
	d.epoch++
	d.version++
	e.nodes.mu.Unlock()
	e.tellAll()
	for _, r := range e.up() {
		if !e.offline[r] {
			e.trySend(t0, r)
		}
	}
}

// leader returns the broker that leads t0, or 0.
func (e *elector) leader() (leader int32) {
	for _, id := range e.up() {
		if p, err := e.brokers[id].replicas.Partition(t0); err == nil {
			if _, leads := p.Leads(); leads {
				leader = id
			}
		}
	}
	return leader
}

// After all replicas have lost committed records, the most complete one becomes leader.
func TestMostCompleteReplicaLeads(t *testing.T) {
	for _, c := range []struct {
		left   [3]int64
		leader int32
	}{
		{[3]int64{3, 7, 5}, 2},
		{[3]int64{3, 5, 7}, 3},
		{[3]int64{7, 5, 3}, 1},
		{[3]int64{5, 5, 5}, 1},
		{[3]int64{0, 0, 1}, 3},
		{[3]int64{4, 5, 10}, 2 + 1},
	} {
		t.Run(fmt.Sprint(c.left), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newElector(t)
				for i, records := range c.left {
					e.leave(int32(i+1), records)
					e.start(int32(i + 1))
				}
				for id := range int32(3) {
					e.tell(id + 1)
				}
				waitIdle()
				if leader := e.leader(); leader != c.leader {
					t.Fatalf("broker %d leads, want %d", leader, c.leader)
				}
				waitIdle()
				// These disks have lost synced records, so nothing bounds the loss, and the gap is a guess.
				end := int64(100_010)
				if c.left[c.leader-1] == 10 {
					end = 10
				}
				e.same(t0, end, 1, 2, 3)
				for id := range int32(3) {
					if lost := e.log(id+1, t0).LostBelow(); lost != 0 {
						t.Errorf("broker %d lacks records below %d", id+1, lost)
					}
				}
				if isr := e.isr(t0); len(isr) != 3 {
					t.Errorf("ISR %v, want all three brokers", isr)
				}
				if _, err := e.partition(c.leader, t0).Append(oneRecord("next"), replica.AppendRequest{ProduceVersion: 11, Acks: replica.AcksLeader}); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A replica with missing records waits for in-sync replicas that are down, as long as the
// controller has them in the ISR.
func TestElectedReplicaWaitsForTheOthers(t *testing.T) {
	for _, thirdHas := range []int64{2, 9} {
		synctest.Test(t, func(t *testing.T) {
			e := newElector(t)
			for i, records := range []int64{3, 4, thirdHas} {
				e.leave(int32(i+1), records)
			}
			e.start(1)
			e.tell(1)
			time.Sleep(time.Minute)
			if leader := e.leader(); leader != 0 {
				t.Fatalf("broker %d leads while two are down, want none", leader)
			}
			e.start(2)
			e.tell(2)
			time.Sleep(time.Minute)
			if leader := e.leader(); leader != 0 {
				t.Fatalf("broker %d leads while one is down, want none", leader)
			}
			e.start(3)
			e.tell(3)
			waitIdle()
			want := int32(2)
			if thirdHas == 9 {
				want = 3
			}
			if leader := e.leader(); leader != want {
				t.Errorf("broker %d leads, want %d because broker 3 has %d records", leader, want, thirdHas)
			}
		})
	}
}

// Consumers take an elected replica for the leader. While it waits, it must not tell them that their offset is out of range.
func TestElectedReplicaResetsNoConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newElector(t)
		e.leave(1, 3)
		e.start(1)
		e.tell(1)
		p, err := e.brokers[1].replicas.Partition(t0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = p.Read(replica.ReadRequest{
			Offset: 10, MaxBytes: 1 << 20, ReplicaID: replica.Consumer, FollowerAllowed: true,
			CurrentLeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch,
		})
		if !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("a read beyond the end: %v, want NOT_LEADER_OR_FOLLOWER", err)
		}
	})
}

// An unclean election, or one with a single replica, does not wait.
func TestElectedReplicaNeedNotWait(t *testing.T) {
	for name, change := range map[string]func(*replica.RoleChange){
		"an unclean election": func(c *replica.RoleChange) { c.Recovering = true },
		"a single replica":    func(c *replica.RoleChange) { c.Replicas, c.ISR = []int32{1}, []int32{1} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newElector(t)
				e.leave(1, 3)
				e.start(1)
				c := replica.RoleChange{Partition: t0, TopicID: topicID("t"), Leader: 1, LeaderEpoch: 1, PartitionEpoch: 1, ControllerEpoch: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}
				change(&c)
				errs, err := e.brokers[1].replicas.Roles.Apply(context.Background(), 1, []replica.RoleChange{c})
				if err = errors.Join(append(errs, err)...); err != nil || e.leader() != 1 {
					t.Errorf("broker %d leads, error %v; want 1", e.leader(), err)
				}
			})
		})
	}
}

// A follower with missing records must replicate them, or all records of its leader, before it may lead
// without asking others. The high watermark of the leader does not prove it, because it is old.
func TestFollowerIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ns := newNodes(t, 2, "replica.fetch.max.bytes=1") // one batch at a time
		e := &elector{nodes: ns}
		e.create(t0, 1, 2)
		for range 10 {
			e.append(1, t0, "record")
		}
		time.Sleep(400 * time.Millisecond)
		e.kill(2, nil) // its high watermark is not stored
		time.Sleep(10 * time.Second)
		e.stop(1)
		e.leave(1, 2)
		e.start(1)
		e.start(2)
		e.network.mu.Lock()
		e.network.rng, e.network.delay = rand.New(rand.NewPCG(1, 1)), 100*time.Millisecond
		e.network.mu.Unlock()
		e.lead(t0, 2)
		log := e.log(1, t0)
		steps := map[int64]bool{}
		for range 500 {
			end := log.EndOffset()
			steps[end] = true
			if lost := log.LostBelow(); lost == 0 && end < 10 {
				t.Fatalf("LostBelow is 0 with %d of 10 records", end)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if lost := log.LostBelow(); lost != 0 || len(steps) < 5 {
			t.Errorf("LostBelow is %d after %d steps, want 0 after at least 5", lost, len(steps))
		}
	})
}
