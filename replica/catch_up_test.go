package replica

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// reassignedFetcher returns a fetcher with n partitions that this broker gets by a reassignment, and with one
// that is in sync, the last. No leader is needed: the tests make its responses.
func reassignedFetcher(w *world, n int) (*fetcher, []*fetchedPartition) {
	w.t.Helper()
	settings := config.Replication{FetchWait: 500 * time.Millisecond, FetchMaxBytes: 1 << 20, ResponseMaxBytes: 10 << 20, FetchBackoff: time.Second}
	fs := newFetcherPool(self, func() int64 { return 70 }, settings, nil, slog.New(slog.DiscardHandler))
	fs.throttles = Throttles{}.orUnlimited()
	f := newFetcher(&fetcherGroup{groupKey: groupKey{leader: 2}}, 0, fs)
	for i := range n + 1 {
		tp := protocol.TopicPartition{Topic: "t", Partition: int32(i)}
		c := RoleChange{Partition: tp, TopicID: tID, Leader: 2, Replicas: []int32{self, 2}, ISR: []int32{2}, Adding: []int32{self}, IsNew: true}
		if i == n {
			c.ISR, c.Adding = []int32{self, 2}, nil
		}
		w.apply(c)
		p, err := w.replicas.Partition(tp)
		if err != nil {
			w.t.Fatal(err)
		}
		f.add(p, assignment{role: p.roleState.Load()})
	}
	all := make([]*fetchedPartition, n+1)
	for p, c := range f.partitions {
		all[p.tp.Partition] = c
	}
	return f, all
}

// respond applies a response that brings records to one partition. The leader's log has behind more.
func (f *fetcher) respond(t *testing.T, c *fetchedPartition, records []byte, behind int64) {
	t.Helper()
	q := kmsg.NewFetchResponseTopicPartition()
	q.DivergingEpoch.Epoch = -1
	q.RecordBatches = records
	q.HighWatermark = c.role.log.EndOffset() + behind
	if len(records) > 0 {
		q.HighWatermark = record.Batch(records).LastOffset() + 1 + behind
	}
	f.applyData(c, &q)
}

// largeBatch is a batch with one record that is larger than half of a chunk.
func largeBatch(t *testing.T, base int64) []byte {
	t.Helper()
	b := record.NewBuilder()
	b.Append(1000, nil, make([]byte, chunkBytes/2))
	out, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(out).SetBaseOffset(base)
	record.Batch(out).SetLeaderEpoch(0)
	return out
}

// ask returns the partitions of the next request.
func (f *fetcher) ask(now time.Time) (req *kmsg.FetchRequest, named int) {
	f.resumeCatchUp(now)
	req = f.session.request(f.pool.broker, 70, &f.pool.settings)
	f.session.responded(77)
	f.limitForCatchUp(req, now)
	for _, t := range req.Topics {
		named += len(t.Partitions)
	}
	return req, named
}

// Each request adds only some of the partitions that are reassigned, and does not wait long at the leader until all
// have had their turn.
func TestReassignedAreFetchedInGroups(t *testing.T) {
	const n = 2*maxActiveBacklogs + 10
	f, all := reassignedFetcher(newWorld(t), n)
	for turn, want := range []int{maxActiveBacklogs + 1, maxActiveBacklogs, 10} {
		req, named := f.ask(time.Now())
		if last := turn == 2; named != want || last != (req.MaxWaitMillis == 500) {
			t.Errorf("request %d names %d partitions and waits %d ms, want %d, and a short wait unless it is the last", turn, named, req.MaxWaitMillis, want)
		}
		for c := range f.backlogs.active {
			f.respond(t, c, nil, 0)
		}
	}
	if f.session.size != n+1 || len(f.backlogs.active) != 0 {
		t.Errorf("the session has %d partitions, %d are still joining; want all %d and none", f.session.size, len(f.backlogs.active), len(all))
	}
}

// After a chunk, a partition that is reassigned pauses as long as the chunk took. The others do not.
func TestReassignedPause(t *testing.T) {
	synctest.Test(t, reassignedPause)
}

func reassignedPause(t *testing.T) {
	f, all := reassignedFetcher(newWorld(t), 1)
	joining, inSync := all[0], all[1]
	req, named := f.ask(time.Now())
	if named != 2 || req.MaxBytes != chunkBytes {
		t.Fatalf("the first request names %d partitions and asks for %d bytes, want both and %d", named, req.MaxBytes, chunkBytes)
	}
	f.respond(t, joining, largeBatch(t, 0), 10)
	f.respond(t, inSync, leadersBatch(t, 0, 0, 1), 0)
	begun := time.Now().Add(-20 * time.Millisecond)
	f.pauseCatchUp(begun)
	rest := time.Until(f.backlogs.pausedUntil)
	if rest != 20*time.Millisecond {
		t.Fatalf("the pause takes %v after a request that took 20 ms", rest)
	}
	req, named = f.ask(time.Now())
	if named != 1 || req.Topics[0].Partitions[0].Partition != 1 || len(req.ForgottenTopics) != 1 || req.MaxWaitMillis > 21 || req.MaxBytes != 10<<20 {
		t.Errorf("during the pause, the request is %+v; want only the partition in sync, a short wait, and no smaller response", req)
	}
	f.restartSession() // for example after an error
	if _, named = f.ask(time.Now()); named != 1 {
		t.Errorf("a new session during the pause has %d partitions, want 1", named)
	}
	if _, named = f.ask(f.backlogs.pausedUntil); named != 1 || !joining.inSession {
		t.Errorf("after the pause, the request names %d partitions; want the one that is reassigned", named)
	}

	f.respond(t, joining, largeBatch(t, 1), 0)
	f.pauseCatchUp(begun)
	if _, named = f.ask(time.Now()); named != 1 || !joining.inSession {
		t.Errorf("a partition that has caught up pauses: the request names %d partitions", named)
	}
}

// Partitions that the leader holds back do not keep others waiting.
func TestHeldBackReassignedAreRequeued(t *testing.T) {
	const n = 2 * maxActiveBacklogs
	f, all := reassignedFetcher(newWorld(t), n)
	turns := map[*fetchedPartition]int{}
	for range 2 {
		f.ask(time.Now())
		for c := range f.backlogs.active {
			turns[c]++
			f.respond(t, c, nil, 10)
		}
		f.pauseCatchUp(time.Now())
	}
	for _, c := range all[:n] {
		if turns[c] != 1 {
			t.Fatalf("%v had %d turns, want 1", c.partition.tp, turns[c])
		}
	}
}

// Waiting for partitions in sync is no work after which the others rest.
func TestOnlyReplicatingCountsForRest(t *testing.T) {
	f, all := reassignedFetcher(newWorld(t), 1)
	f.ask(time.Now())
	f.respond(t, all[0], leadersBatch(t, 0, 0, 1), 10)
	f.pauseCatchUp(time.Now())
	f.ask(time.Now())
	f.pauseCatchUp(time.Now().Add(-time.Minute))
	if took, _ := f.backlogs.pacer.Next(&pacing.Rule{}); took > time.Second {
		t.Errorf("%v of work count, want nearly none", took)
	}
}

// A transfer pauses only after a whole chunk, never for long, and not at all if it hardly gains on its
// original.
func TestRestAfterChunk(t *testing.T) {
	for name, c := range map[string]struct {
		chunk pacing.Work
		want  time.Duration
	}{
		"whole":              {pacing.Work{Bytes: chunkBytes, Transferred: 100, Took: 3 * time.Millisecond}, 3 * time.Millisecond},
		"too small":          {pacing.Work{Bytes: chunkBytes / 4, Transferred: 100, Took: 3 * time.Millisecond}, 0},
		"the disk stalled":   {pacing.Work{Bytes: chunkBytes, Transferred: 100, Took: time.Minute}, 100 * time.Millisecond},
		"the original grows": {pacing.Work{Bytes: chunkBytes, Transferred: 100, Arrived: 30, Took: 3 * time.Millisecond}, 0},
	} {
		var p pacing.Pacer
		p.Add(c.chunk)
		if got, _ := p.Next(transferRule(chunkBytes, 1)); got != c.want {
			t.Errorf("%s: pauses %v, want %v", name, got, c.want)
		}
	}
}

// With a throttle, the administrator decides about the speed.
func TestThrottledReassignedDoNotPause(t *testing.T) {
	f, all := reassignedFetcher(newWorld(t), 1)
	f.pool.throttles.Follower.SetLimit(1 << 40)
	if req, _ := f.ask(time.Now()); req.MaxBytes != 10<<20 {
		t.Errorf("the request asks for %d bytes, want the whole response", req.MaxBytes)
	}
	f.respond(t, all[0], largeBatch(t, 0), 10)
	f.pauseCatchUp(time.Now().Add(-time.Second))
	if !f.backlogs.pausedUntil.IsZero() {
		t.Error("a throttled transfer pauses")
	}
}

// While the throttle is exceeded, a partition that is reassigned does not get its turn.
func TestThrottleStopsReassigned(t *testing.T) {
	w := newWorld(t)
	w.configure("t", func(c *config.Topic) { c.FollowerThrottledReplicas = []string{"*"} })
	f, all := reassignedFetcher(w, 1)
	f.ask(time.Now())
	f.respond(t, all[0], leadersBatch(t, 0, 0, 1), 10)
	f.pool.throttles.Follower.SetLimit(1)
	f.pool.throttles.Follower.Record(1000, time.Now())
	for wait := range 3 {
		now := time.Now().Add(time.Duration(wait) * throttleRetryDelay)
		f.retryDelayed(now)
		f.throttle(now)
		if f.ask(now); all[0].inSession {
			t.Fatalf("the partition is fetched after %d delays", wait)
		}
	}
	f.pool.throttles.Follower.SetLimit(1 << 40)
	now := time.Now().Add(time.Second)
	f.retryDelayed(now)
	f.throttle(now)
	if f.ask(now); !all[0].inSession {
		t.Error("the partition is not fetched after the throttle has ended")
	}
}

// restartedFetcher returns a fetcher with two partitions that no reassignment adds.
func restartedFetcher(t *testing.T) (f *fetcher, lagging, inSync *fetchedPartition) {
	t.Helper()
	f, all := reassignedFetcher(newWorld(t), 1)
	f.ask(time.Now())
	f.respond(t, all[0], nil, 0) // the reassigned one has caught up
	return f, all[0], all[1]
}

// A partition that is behind gives way to those in sync, but only while these get records.
func TestLaggingPartitionGivesWayToProducers(t *testing.T) {
	synctest.Test(t, laggingPartitionGivesWay)
}

func laggingPartitionGivesWay(t *testing.T) {
	f, lagging, inSync := restartedFetcher(t)
	f.respond(t, lagging, largeBatch(t, 0), 100)
	if req, _ := f.ask(time.Now()); lagging.catchingUp || req.MaxBytes != 10<<20 {
		t.Fatalf("without producers, the request asks for %d bytes; want full speed", req.MaxBytes)
	}

	batch := leadersBatch(t, 0, 0, 1)
	f.respond(t, inSync, batch, 0)
	if !f.backlogs.competingProducers.Active() {
		t.Fatal("records of a partition in sync do not count as producers")
	}
	f.respond(t, lagging, largeBatch(t, 1), 99)
	if req, named := f.ask(time.Now()); named != 2 || len(req.ForgottenTopics) != 0 || int(req.MaxBytes) != chunkBytes/2+2*len(batch) {
		t.Fatalf("with producers, the request is %+v; want both partitions, and room for half a chunk and for the producers", req)
	}
	f.respond(t, lagging, largeBatch(t, 2), 98)
	f.pauseCatchUp(time.Now().Add(-20 * time.Millisecond))
	if f.backlogs.pausedUntil.IsZero() || lagging.inSession || !inSync.inSession {
		t.Fatalf("after a chunk, the session has the lagging partition: %v, and the other: %v; want only the other", lagging.inSession, inSync.inSession)
	}

	f.ask(f.backlogs.pausedUntil)
	f.respond(t, lagging, largeBatch(t, 3), 0)
	f.pauseCatchUp(time.Now().Add(-20 * time.Millisecond))
	if req, _ := f.ask(time.Now()); lagging.catchingUp || !lagging.inSession || req.MaxBytes != 10<<20 {
		t.Errorf("after it has caught up, the session has the partition: %v, and the request asks for %d bytes", lagging.inSession, req.MaxBytes)
	}
}

// Neither pauses nor small requests keep a follower from catching up with a fast leader.
func TestFastLeaderEndsLimits(t *testing.T) {
	f, all := reassignedFetcher(newWorld(t), 1)
	for i, c := range []struct {
		behind int64
		want   int32
	}{{100, chunkBytes}, {100, 10 << 20}, {105, 10 << 20}, {104, chunkBytes}} {
		f.ask(time.Now().Add(time.Hour))
		f.respond(t, all[0], largeBatch(t, int64(i)), c.behind)
		f.pauseCatchUp(time.Now().Add(-time.Millisecond))
		if req, _ := f.ask(time.Now().Add(time.Hour)); req.MaxBytes != c.want {
			t.Errorf("after response %d, the request asks for %d bytes, want %d", i, req.MaxBytes, c.want)
		}
	}
}

// A broker without producers collects short pauses, because each one ends late.
func TestShortPausesNeedProducers(t *testing.T) {
	for _, producers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, all := reassignedFetcher(newWorld(t), 1)
			f.ask(time.Now())
			if producers {
				f.respond(t, all[1], leadersBatch(t, 0, 0, 1), 0)
			}
			want := minQuietTransferTime
			if producers {
				want /= 4
			}
			for i := int64(0); i < 4 && f.backlogs.pausedUntil.IsZero(); i++ {
				f.respond(t, all[0], largeBatch(t, i), 10-i)
				f.pauseCatchUp(time.Now().Add(-minQuietTransferTime / 4))
			}
			if got := time.Until(f.backlogs.pausedUntil); got != want {
				t.Errorf("with producers: %t, the first pause takes %v, want %v", producers, got, want)
			}
		})
	}
}
