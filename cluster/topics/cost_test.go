package topics_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

func (l *testCluster) createNamed(names ...string) (errs []error) {
	requests := make([]topics.CreateRequest, len(names))
	for i, name := range names {
		requests[i] = topics.CreateRequest{Name: name, Partitions: 1, ReplicationFactor: 1}
	}
	for _, r := range l.topics.Create(l.ctx, requests, time.Minute, false) {
		errs = append(errs, r.Err)
	}
	return errs
}

func (l *testCluster) createNumbered(prefix string, n int) {
	l.t.Helper()
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint(prefix, i)
	}
	if err := errors.Join(l.createNamed(names...)...); err != nil {
		l.t.Fatal(err)
	}
}

// Creating and deleting a topic costs the manager and the controller the same, however many topics exist.
func TestCostOfTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), nil)
		defer stop()
		cost := func(prefix string, old int) (all, single int64) {
			all = l.meter.Measure(func() { l.createNumbered(prefix, old) }) / int64(old)
			return all, l.meter.Measure(func() {
				for i := range 20 {
					if err := l.createNamed(fmt.Sprint(prefix, "single.", i))[0]; err != nil {
						t.Fatal(err)
					}
					if err := l.topics.Delete(l.ctx, []string{fmt.Sprint(prefix, i)}, time.Minute)[0]; err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Second) // of the bubble: the controller finishes the deletion
				}
			})
		}
		fewAll, few := cost("a-team-with-a-long-name.", 150)
		manyAll, many := cost("b-team-with-a-long-name.", 1350)
		if manyAll > 3*fewAll {
			t.Errorf("a topic costs %d bytes from ZooKeeper in a request for 150, and %d in one for 1,350", fewAll, manyAll)
		}
		if many > 2*few {
			t.Errorf("20 topics cost %d bytes from ZooKeeper beside 150 others, and %d beside 1,500", few, many)
		}
	})
}

func TestCreatePartitionsReadsTheBrokersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), nil)
		defer stop()
		requests := make([]topics.CreatePartitionsRequest, 100)
		for i := range requests {
			requests[i] = topics.CreatePartitionsRequest{Name: fmt.Sprint("missing.", i), Count: 2}
		}
		synctest.Wait()
		list := l.meter.Measure(func() {
			if _, _, err := l.zk.Brokers.List(l.ctx, nil); err != nil {
				t.Fatal(err)
			}
		})
		all := l.meter.Measure(func() {
			for _, err := range l.topics.CreatePartitions(l.ctx, requests, time.Minute, false) {
				if !errors.Is(err, kerr.UnknownTopicOrPartition) {
					t.Fatalf("error %v, want an unknown topic", err)
				}
			}
		})
		if each := all / int64(len(requests)); each >= list {
			t.Errorf("each topic costs %d bytes from ZooKeeper, and the list of brokers has %d", each, list)
		}
	})
}

// The index of names follows this manager, the controller and other brokers.
func TestCollisionsAmongMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), nil)
		defer stop()
		l.createNumbered("old.", 100)
		expect := func(name string, want error) {
			t.Helper()
			if err := l.createNamed(name)[0]; !errors.Is(err, want) {
				t.Errorf("create %s: error %v, want %v", name, err, want)
			}
		}
		expect("old_7", kerr.InvalidTopicException)
		expect("a_b.c", nil)
		expect("a.b_c", kerr.InvalidTopicException)
		expect("a-b.c", nil)

		other := l.otherManager()
		if err := other.Create(l.ctx, []topics.CreateRequest{{Name: "foreign.x", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0].Err; err != nil {
			t.Fatal(err)
		}
		expect("foreign_x", kerr.InvalidTopicException)

		if err := l.topics.Delete(l.ctx, []string{"a_b.c"}, time.Minute)[0]; err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // of the bubble: the controller finishes the deletion
		expect("a.b_c", nil)

		if errs := l.createNamed("x.y", "x_y"); errs[0] != nil || !errors.Is(errs[1], kerr.InvalidTopicException) {
			t.Errorf("two colliding names in one request: errors %v, want the first one to win", errs)
		}
	})
}

// Deleting a topic costs the same, however many deletions wait for a broker that is down.
func TestCostOfDeletionBesideWaitingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), nil)
		defer stop()
		const waiting, measured = 500, 10
		names := make([]string, waiting)
		for i := range names {
			names[i] = fmt.Sprint("on-the-lost-broker.", i)
			onBroker2 := zkmeta.NewTopicAssignment(protocol.TopicID{1, byte(i >> 8), byte(i)}, [][]int32{{2}})
			if err := l.zk.Topics.Create(l.ctx, names[i], onBroker2, nil); err != nil {
				t.Fatal(err)
			}
		}
		cost := func(prefix string) int64 {
			l.createNumbered(prefix, measured)
			synctest.Wait()
			return l.meter.Measure(func() {
				for i := range measured {
					if err := l.topics.Delete(l.ctx, []string{fmt.Sprint(prefix, i)}, time.Minute)[0]; err != nil {
						t.Fatal(err)
					}
					synctest.Wait() // the controller finishes the deletion
				}
			}) / measured
		}
		alone := cost("a")
		for _, name := range names {
			if err := l.zk.Topics.RequestDeletion(l.ctx, name); err != nil {
				t.Fatal(err)
			}
		}
		beside := cost("b")
		if left, err := l.zk.Topics.DeletionRequests(l.ctx, nil); len(left) != waiting {
			t.Fatalf("%d deletions wait, want %d; the error is %v", len(left), waiting, err)
		}
		t.Logf("a deletion costs %d bytes from ZooKeeper alone, and %d beside %d others", alone, beside, waiting)
		if beside > alone*5/4 {
			t.Error("want about the same")
		}
	})
}
