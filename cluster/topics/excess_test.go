package topics_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A request may create any number of partitions, as in Kafka with ZooKeeper. A topic that
// does not fit into a znode is rejected before memory is allocated for it.
func TestManyPartitionsInOneRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("it makes 22,000 partitions")
	}
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), nil)
		defer stop()
		create := func(counts ...int32) (errs []error) {
			var requests []topics.CreateRequest
			for i, n := range counts {
				requests = append(requests, topics.CreateRequest{Name: string(rune('a' + i)), Partitions: n, ReplicationFactor: 1})
			}
			for _, r := range l.topics.Create(t.Context(), requests, time.Minute, true) {
				errs = append(errs, r.Err)
			}
			return errs
		}
		if err := create(1<<31 - 1)[0]; !errors.Is(err, kerr.InvalidPartitions) {
			t.Errorf("creation of two billion partitions: error %v, want InvalidPartitions", err)
		}
		for i, err := range create(5000, 12_000, 5000, 1, -1) {
			if err != nil {
				t.Errorf("topic %d of five with 22,002 partitions: %v", i, err)
			}
		}
		for _, r := range l.topics.Create(t.Context(), []topics.CreateRequest{{Name: "large", Partitions: 11_000, ReplicationFactor: 1}}, time.Minute, false) {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		expand := func(count int32) error {
			return l.topics.CreatePartitions(t.Context(), []topics.CreatePartitionsRequest{{Name: "large", Count: count}}, time.Minute, count > 30_000)[0]
		}
		if err := expand(22_000); err != nil {
			t.Errorf("expanded by 11,000: %v", err)
		}
		if n := l.view.Snapshot().PartitionCount(); n != 22_000 {
			t.Errorf("%d partitions, want 22,000", n)
		}
		if err := expand(1<<31 - 1); !errors.Is(err, kerr.InvalidPartitions) {
			t.Errorf("expansion to two billion partitions: error %v, want InvalidPartitions", err)
		}
	})
}
