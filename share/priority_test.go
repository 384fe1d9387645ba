package share

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// addUrgentTopic adds the topic urgent, and returns its partition.
func (f *fixture) addUrgentTopic() PartitionID {
	id := protocol.TopicID{9}
	f.view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: "urgent", ID: id, Partitions: []cluster.Partition{{Leader: 1, LeaderEpoch: 1}}}}})
	errs, err := f.replicas.Roles.Apply(context.Background(), 1, []replica.RoleChange{{Partition: protocol.TopicPartition{Topic: "urgent"}, TopicID: id,
		Leader: 1, LeaderEpoch: 1, PartitionEpoch: 1, Replicas: []int32{1}, ISR: []int32{1}}})
	f.must(errors.Join(append(errs, err)...))
	f.store.Replace(state.Key{Group: "g", TopicID: id}, 1, state.NoOffset, f.must)
	return PartitionID{id, 0}
}

func TestResponseHasOneLevelOfPriority(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.TopicPriority = []string{"urgent"} })
		urgent := f.addUrgentTopic()
		f.produce(7)
		f.appendTo(urgent, f.build(record.NewBuilder(), 2, 0))
		f.appendTo(urgent, f.build(record.NewBuilder(), 3, 0))
		w := f.worker()
		w.partitions = []PartitionID{jobs0, urgent}
		w.limits.MaxRecords = 2
		w.fetch("0-1×1")
		w.limits.MaxRecords = 100
		w.fetch("2-4×1")
		w.fetch("0-6×1")

		idle := f.worker()
		idle.partitions = w.partitions
		waiting := idle.begin()
		f.produce(1)
		f.want(<-waiting, "7-7×1")
	})
}

func TestFetchWaitsForTheStateOfAHigherLevel(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.TopicPriority = []string{"urgent"} })
		urgent := f.addUrgentTopic()
		f.store.readTakes = map[protocol.TopicID]time.Duration{urgent.Topic: withheldWait/2 - time.Millisecond} // a new state is read twice
		f.produce(7)
		f.appendTo(urgent, f.build(record.NewBuilder(), 2, 0))
		w := f.worker()
		w.partitions = []PartitionID{jobs0, urgent}
		w.fetch("0-1×1")
		w.fetch("0-6×1")
	})
}

// A slow share coordinator does not reverse the priority. One that does not respond stops only its own topic.
func TestSlowStateOfAHigherLevel(t *testing.T) {
	for _, c := range []struct {
		readTakes time.Duration
		first     string
	}{{machine.ShortWait / 4, "0-1×1"}, {time.Minute, "0-6×1"}} {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.TopicPriority = []string{"urgent"} })
			urgent := f.addUrgentTopic()
			f.store.readTakes = map[protocol.TopicID]time.Duration{urgent.Topic: c.readTakes}
			f.produce(7)
			f.appendTo(urgent, f.build(record.NewBuilder(), 2, 0))
			w := f.worker()
			w.partitions = []PartitionID{jobs0, urgent}
			w.fetch("")
			time.Sleep(machine.ShortWait)
			w.fetch(c.first)
		})
	}
}

// A partition's state arrives when the fetch has already gone on to the next partition of the same level.
func TestStateOfAHigherLevelArrivesDuringAFetch(t *testing.T) {
	bubble(t, func(f *fixture) {
		var slow atomic.Pointer[partition] // its next acquisition takes a while
		f.onSettings.Store(new(func() {
			switch p := slow.Load(); {
			case p == nil:
			case p.finder.mu.TryLock():
				p.finder.mu.Unlock()
			case slow.CompareAndSwap(p, nil):
				time.Sleep(withheldWait / 2)
			}
		}))
		f.set(func(q *queue.Rules) { q.TopicPriority = []string{"jobs"} })
		lower := f.addUrgentTopic()
		other := f.worker()
		other.partitions = []PartitionID{jobs0, lower}
		other.fetch("")
		f.appendTo(lower, f.build(record.NewBuilder(), 7, 0))
		f.appendTo(jobs1, f.build(record.NewBuilder(), 2, 0))

		f.store.readTakes = map[protocol.TopicID]time.Duration{jobsID: time.Millisecond}
		slow.Store(f.m.loaded(state.Key{Group: "g", TopicID: jobsID}))
		w := f.worker()
		w.partitions = []PartitionID{jobs0, jobs1, lower} // the first turn begins with jobs1
		w.fetch("0-1×1")
		w.fetch("0-6×1")
	})
}
