package replica

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// restartedWithFlip returns a broker whose log of t0 had the offsets 3 to 9. One bit of a file has flipped while it was down.
func restartedWithFlip(t *testing.T, file string, fromEnd int) *world {
	t.Helper()
	mem := vfstest.NewMem()
	w := newWorldOn(t, mem, "/data")
	p := w.leads(t0, 5)
	mustAppend(t, p, produce, batch(t, 1, 10))
	if _, _, err := p.DeleteRecords(3); err != nil {
		t.Fatal(err)
	}
	if err := w.store.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	data, err := vfs.ReadFile(mem, file, 1000)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)-fromEnd] ^= 2
	if err := vfs.WriteFileAtomic(mem, file, data); err != nil {
		t.Fatal(err)
	}
	return newWorldOn(t, mem, "/data")
}

func TestLogWithAFlippedTopicIDLeads(t *testing.T) {
	w := restartedWithFlip(t, "/data/t-0/partition.metadata", 22)
	if log, _ := w.store.Log(t0); log.Metadata.TopicID().IsZero() || log.Metadata.TopicID() == tID {
		t.Fatal("the test needs a flip that leaves another valid id")
	}
	if p := w.leads(t0, 6); p.TopicID() != tID {
		t.Errorf("the topic id is %v, want %v", p.TopicID(), tID)
	}
}

func TestLeaderGetsALostStartOffsetFromAFollower(t *testing.T) {
	w := restartedWithFlip(t, "/data/log-start-offset-checkpoint", 2)
	p := w.leads(t0, 6, 1, 2)
	log, _ := w.store.Log(t0)
	// The leader deletes only what both its own leader epochs and the follower show to be deleted.
	for _, c := range []struct{ follower, want int64 }{{0, 0}, {2, 2}, {8, 3}} {
		req := fetchOf(2, 10, -1)
		req.Follower.LogStart = c.follower
		mustRead(t, p, req)
		if got := log.StartOffset(); got != c.want {
			t.Errorf("with a follower that starts at %d, the leader starts at %d, want %d", c.follower, got, c.want)
		}
	}
}
