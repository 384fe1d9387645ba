package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// within fails the test if do blocks. It uses real time; see the tests of disks that hang in
// package storage.
func within(t *testing.T, what string, do func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("this waits for the disk that hangs: %s", what)
	}
}

// While a disk hangs, roles of partitions on other disks change as usual. When it lasts, other
// in-sync replicas lead, if there are any. An append that was under way is not acknowledged.
// The replica follows when the disk responds again.
func TestDiskHangs(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for five seconds")
	}
	t.Parallel()
	w := newWorld(t, "/a", "/b")
	w.start()
	defer w.faults.Resume()
	shared, elsewhere, alone := t0, protocol.TopicPartition{Topic: "t", Partition: 1}, protocol.TopicPartition{Topic: "t", Partition: 2}
	p, other, only := w.leads(shared, 0, self, 2), w.leads(elsewhere, 0, self, 2), w.leads(alone, 0)
	log, _ := p.Log()
	if onlyLog, _ := only.Log(); log.Disk().Path() != "/a" || onlyLog.Disk().Path() != "/a" {
		t.Fatal("the partitions for this test are not in /a")
	}
	produce := func(p *Partition) error {
		_, err := p.Append(batch(t, 1000, 1), AppendRequest{Origin: record.Client, ProduceVersion: 9, Acks: AcksLeader})
		return err
	}
	for _, p := range []*Partition{p, other, only} {
		if err := produce(p); err != nil {
			t.Fatal(err)
		}
	}

	w.faults.Hang(vfstest.HangChanges("/a"))
	hung := make(chan error, 1)
	go func() { hung <- produce(p) }()
	poll.Until(t, "the append hangs", func() bool { return w.faults.Hung() > 0 })
	say := func(epoch, leader int32) (errs []error) {
		t.Helper()
		within(t, "roles", func() {
			var err error
			errs, err = w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{
				{Partition: shared, TopicID: tID, Leader: leader, LeaderEpoch: epoch, PartitionEpoch: epoch, Replicas: []int32{self, 2}, ISR: []int32{self, 2}},
				{Partition: elsewhere, TopicID: tID, Leader: self, LeaderEpoch: epoch, PartitionEpoch: epoch, Replicas: []int32{self, 2}, ISR: []int32{self, 2}},
				{Partition: alone, TopicID: tID, Leader: self, LeaderEpoch: epoch, PartitionEpoch: epoch, Replicas: []int32{self}, ISR: []int32{self}},
			})
			if err != nil {
				t.Error(err)
			}
		})
		return errs
	}
	if err := errors.Join(say(1, self)...); err != nil {
		t.Errorf("roles while the disk hangs: %v", err)
	}
	within(t, "another partition", func() {
		if epoch, leads := other.Leads(); epoch != 1 || !leads {
			t.Errorf("the partition on the other disk has epoch %d and leads %v, want 1 and true", epoch, leads)
		}
		if err := produce(other); err != nil {
			t.Error(err)
		}
		if _, err := other.Read(ReadRequest{Offset: 0, MaxBytes: 100, CurrentLeaderEpoch: NoEpoch, LastFetchedEpoch: NoEpoch, ReplicaID: 2, Follower: FollowerState{BrokerEpoch: -1, New: true}}); err != nil {
			t.Error(err)
		}
		// A follower asks for all its partitions in one request.
		r, err := p.Read(ReadRequest{Offset: 1, MaxBytes: 100, CurrentLeaderEpoch: NoEpoch, LastFetchedEpoch: 0, ReplicaID: 2, Follower: FollowerState{BrokerEpoch: -1, New: true}})
		if err != nil || r.HighWatermark != 1 {
			t.Errorf("fetch from the partition whose disk hangs: high watermark %d, error %v; want 1", r.HighWatermark, err)
		}
	})

	poll.Until(t, "it is given up", log.Disk().Stalled)
	errs := say(1, self) // as the controller does after a notification
	if !errors.Is(errs[0], kerr.KafkaStorageError) || errors.Is(errs[1], kerr.KafkaStorageError) || errors.Is(errs[2], kerr.KafkaStorageError) {
		t.Errorf("the controller got the errors %v, want KafkaStorageError only for the first partition", errs)
	}
	if _, leads := p.Leads(); leads {
		t.Error("the partition still leads, although another replica can")
	}
	if _, leads := only.Leads(); !leads {
		t.Error("the partition with a single replica no longer leads")
	}
	if err := produce(p); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("append: error %v, want NotLeaderForPartition", err)
	}

	w.faults.Resume()
	if err := <-hung; !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("the append that hung: error %v, want NotLeaderForPartition", err)
	}
	poll.Until(t, "the directory is used again", func() bool { return !log.Disk().Stalled() })
	if errs := say(2, 2); errs[0] != nil {
		t.Errorf("after the disk works again the partition does not follow: %v", errs[0])
	}
	if r := p.roleState.Load(); !r.following() || r.leader != 2 {
		t.Errorf("role %+v, want a follower of broker 2", r)
	}
	if err := produce(only); err != nil {
		t.Error(err)
	}
}

// TestDeletionHangs: a deletion that waits for a disk returns an error and goes on. The
// controller is asked to repeat its request when the deletion has ended, and not before.
func TestDeletionHangs(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "/a", "/b")
	w.start()
	defer w.faults.Resume()
	w.leads(t0, 1)
	elsewhere := protocol.TopicPartition{Topic: "t", Partition: 1}
	w.leads(elsewhere, 1)
	log, _ := w.store.Log(t0)
	w.faults.Hang(vfstest.HangChanges(log.Disk().Path()))
	remove := func() (errs []error) {
		t.Helper()
		within(t, "deletion", func() {
			var err error
			if errs, err = w.replicas.Roles.StopReplicas(t.Context(), 1, []StopChange{{t0, epochDuringDelete, true}, {elsewhere, epochDuringDelete, true}}); err != nil {
				t.Error(err)
			}
		})
		return errs
	}
	for range 2 {
		if errs := remove(); !errors.Is(errs[0], kerr.KafkaStorageError) || errs[1] != nil {
			t.Errorf("deletion while the disk hangs: errors %v, want KafkaStorageError only for the first partition", errs)
		}
	}
	looks := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.looks
	}
	before := looks()
	w.faults.Resume()
	poll.Until(t, "the controller is asked to look again", func() bool { return looks() > before })
	if errs := remove(); errors.Join(errs...) != nil {
		t.Errorf("deletion after the disk works again: errors %v", errs)
	}
	if _, here := w.store.Log(t0); here {
		t.Error("the deleted log still exists")
	}
}
