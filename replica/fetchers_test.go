package replica

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
)

// idleFetchers returns fetchers whose goroutines do not run.
func idleFetchers(setting, dirs int) *fetcherPool {
	fs := newFetcherPool(self, nil, config.Replication{}, nil, slog.New(slog.DiscardHandler))
	fs.recount(func(c *fetcherSizing) { c.setting, c.dirs = setting, dirs })
	return fs
}

// follow makes the broker a follower of broker 2, and gives the partition to fs.
func (w *world) follow(fs *fetcherPool, topic string, n, epoch int32) *Partition {
	tp := protocol.TopicPartition{Topic: topic, Partition: n}
	w.apply(RoleChange{Partition: tp, TopicID: tID, Leader: 2, LeaderEpoch: epoch, Replicas: []int32{self, 2}, ISR: []int32{self, 2}, IsNew: true})
	p := w.replicas.table.get(tp)
	fs.assign(p, p.roleState.Load())
	return p
}

// Each topic spreads over the fetchers, whichever of its partitions the leader has, and after each change of their number.
func TestTopicsSpreadOverFetchers(t *testing.T) {
	w, fs := newWorld(t), idleFetchers(4, 1)
	topics := []string{"a", "b", "c", "d"}
	var all []*Partition
	for n := range int32(8) {
		for _, topic := range topics {
			all = append(all, w.follow(fs, topic, 4*n, 0))
		}
	}
	before := all[0].fetcher
	if w.follow(fs, "a", 0, 1).fetcher != before {
		t.Error("a new epoch of the same leader has changed the fetcher")
	}
	for _, n := range []int{4, 8, 2, 1} {
		fs.recount(func(c *fetcherSizing) { c.setting = n })
		for f := range fs.all() {
			f.redistribute()
		}
		for f := range fs.all() {
			f.applyRoleChanges()
		}
		counts := map[*fetcher]map[string]int{}
		for _, p := range all {
			if counts[p.fetcher] == nil {
				counts[p.fetcher] = map[string]int{}
			}
			counts[p.fetcher][p.tp.Topic]++
			for f := range fs.all() {
				if has := f.partitions[p] != nil; has != (f == p.fetcher) {
					t.Errorf("with %d fetchers, %v belongs to number %d, and number %d fetches it: %v", n, p.tp, p.fetcher.number, f.number, has)
				}
			}
		}
		for f, byTopic := range counts {
			for _, topic := range topics {
				if byTopic[topic] != 8/n {
					t.Errorf("number %d of %d fetchers has %d partitions of %s, want %d", f.number, n, byTopic[topic], topic, 8/n)
				}
			}
		}
	}
}

// The leader may have committed what the old fetcher has reported. So a log without epochs is not truncated again.
func TestMovedPartitionKeepsItsRecords(t *testing.T) {
	w, fs := newWorld(t), idleFetchers(2, 1)
	w.follow(fs, "t", 0, 0)
	p := w.follow(fs, "t", 1, 0)
	old := p.fetcher
	old.applyRoleChanges()
	if err := p.replicator.applyFetched(p.roleState.Load(), 0, fetchedData{records: leadersBatch(t, 0, NoEpoch, 3)}); err != nil {
		t.Fatal(err)
	}
	fs.recount(func(c *fetcherSizing) { c.setting = 1 })
	old.redistribute()
	p.fetcher.applyRoleChanges()
	if end := p.roleState.Load().log.EndOffset(); p.fetcher == old || end != 3 {
		t.Errorf("the partition has moved: %v, and ends at %d; want it moved with 3 records", p.fetcher != old, end)
	}
}

func TestNumberOfFetchers(t *testing.T) {
	fs := idleFetchers(0, 1)
	fs.sizes.Fetchers = func(others int) int { return 60 / max(others, 1) }
	for _, c := range []struct{ brokers, setting, dirs, want int }{
		{4, 0, 1, 20}, {21, 0, 1, 3}, {11, 0, 1, 3}, // brokers that fail move no partition
		{11, 8, 1, 8}, {11, 8, 3, 3}, {11, 8, 12, 1}, {11, 0, 1, 3},
	} {
		fs.noteBrokers(c.brokers)
		fs.recount(func(count *fetcherSizing) { count.setting, count.dirs = c.setting, c.dirs })
		if fs.maxPerGroup != c.want {
			t.Errorf("%+v: %d fetchers for each directory", c, fs.maxPerGroup)
		}
	}
}

func TestFetchersShareTheMemory(t *testing.T) {
	fs := idleFetchers(1, 1)
	fs.sizes.ResponseBytes = 200 << 20
	for _, c := range []struct{ leaders, want int32 }{{2, 10 << 20}, {200, 1 << 20}} {
		for leader := int32(fs.numFetchers.Load()); leader < c.leaders; leader++ {
			fs.addFetcher(&fetcherGroup{groupKey: groupKey{leader: leader}})
		}
		req := kmsg.FetchRequest{MaxBytes: 10 << 20}
		fs.limitForMemory(&req)
		if req.MaxBytes != c.want {
			t.Errorf("with %d leaders, a request asks for %d bytes, want %d", c.leaders, req.MaxBytes, c.want)
		}
	}
}
