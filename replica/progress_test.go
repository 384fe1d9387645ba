package replica

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
)

// fetchOf returns a follower's new fetch at offset.
func fetchOf(id int32, offset int64, brokerEpoch int64) ReadRequest {
	return ReadRequest{ReplicaID: id, Offset: offset, MaxBytes: 1 << 20, CurrentLeaderEpoch: NoEpoch, LastFetchedEpoch: NoEpoch,
		Follower: FollowerState{BrokerEpoch: brokerEpoch, New: true}}
}

func mustRead(t testing.TB, p *Partition, req ReadRequest) ReadResult {
	t.Helper()
	res, err := p.Read(req)
	if err != nil {
		t.Fatal(err)
	}
	res.Range.Release()
	return res
}

// When all in-sync followers have fetched up to an offset, the high watermark moves, produces
// are completed, and the response has the new high watermark.
func TestFollowersMoveTheHighWatermark(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0, self, 2, 3)
	res := mustAppend(t, p, produceAll(), batch(t, 1000, 4))
	var answers []error
	if _, done := p.Committer.NotifyAt(res.LastOffset+1, res.LeaderEpoch, func(err error) { answers = append(answers, err) }); done {
		t.Fatal("the high watermark passed the record before a follower had it")
	}
	log, _ := p.Log()
	for _, step := range []struct {
		req  ReadRequest
		want int64
	}{
		{fetchOf(2, 4, -1), 0},
		{fetchOf(3, 0, -1), 0},
		{fetchOf(3, 4, -1), 4},
	} {
		if res := mustRead(t, p, step.req); res.HighWatermark != step.want || log.HighWatermark() != step.want {
			t.Errorf("broker %d at %d: the response says %d, the high watermark is %d; want %d", step.req.ReplicaID, step.req.Offset, res.HighWatermark, log.HighWatermark(), step.want)
		}
	}
	if len(answers) != 1 || answers[0] != nil {
		t.Errorf("the waiting produce got %v, want one success", answers)
	}
}

// Reading again for a waiting fetch says nothing new about the follower, which may have
// restarted since with less.
func TestRepeatedReadIsNoProgress(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0, self, 2)
	mustAppend(t, p, produce, batch(t, 1000, 4))
	req := fetchOf(2, 4, -1)
	req.Follower.New = false
	if res := mustRead(t, p, req); res.HighWatermark != 0 {
		t.Errorf("high watermark %d, want 0", res.HighWatermark)
	}
}

// A repeated read at the log end tells if another fetch has reported other offsets since.
func TestPositionDiffers(t *testing.T) {
	for _, c := range []struct {
		name       string
		start, end int64 // in the other fetch
		want       bool
	}{
		{"the same offsets", 2, 4, false},
		{"a lower log end", 2, 3, true},
		{"a lower log start", 0, 4, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newWorld(t).leads(t0, 0, self, 2)
			mustAppend(t, p, produce, batch(t, 1000, 4))
			session := fetchOf(2, 4, -1)
			session.Follower.LogStart = 2
			mustRead(t, p, session)
			other := fetchOf(2, c.end, -1)
			other.Follower.LogStart = c.start
			mustRead(t, p, other)
			session.Follower.New = false
			if got := mustRead(t, p, session).PositionDiffers; got != c.want {
				t.Errorf("PositionDiffers is %v, want %v", got, c.want)
			}
		})
	}
}

// A fetch with an old broker epoch is rejected.
func TestFetchOfAnEarlierRegistration(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0, self, 2)
	mustAppend(t, p, produce, batch(t, 1000, 4))
	mustRead(t, p, fetchOf(2, 0, 70))
	if _, err := p.Read(fetchOf(2, 4, 69)); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("fetch of an earlier registration: error %v, want NotLeaderForPartition", err)
	}
	log, _ := p.Log()
	if hw := log.HighWatermark(); hw != 0 {
		t.Errorf("high watermark %d after it, want 0", hw)
	}
	if res := mustRead(t, p, fetchOf(2, 4, 70)); res.HighWatermark != 4 {
		t.Errorf("high watermark %d after a fetch of the current registration, want 4", res.HighWatermark)
	}
}

// A fetch at an offset that the leader does not have, or from a diverging log, is no progress.
func TestFetchWithoutProgress(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 3, self, 2)
	mustAppend(t, p, produce, batch(t, 1000, 4))
	log, _ := p.Log()
	if _, err := p.Read(fetchOf(2, 5, -1)); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("fetch behind the end: error %v, want OffsetOutOfRange", err)
	}
	req := fetchOf(2, 4, -1)
	req.LastFetchedEpoch = 2
	if res := mustRead(t, p, req); res.Diverging.Epoch < 0 {
		t.Errorf("read %+v, want the divergence of epochs 2 and 3", res)
	}
	if hw := log.HighWatermark(); hw != 0 {
		t.Errorf("high watermark %d, want 0", hw)
	}
}

// A new leader epoch forgets the followers' progress.
func TestNewEpochForgetsProgress(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0, self, 2)
	mustAppend(t, p, produce, batch(t, 1000, 4))
	mustRead(t, p, fetchOf(2, 4, -1))
	w.leads(t0, 1, self, 2)
	mustAppend(t, p, produce, batch(t, 1000, 4))
	log, _ := p.Log()
	if hw := log.HighWatermark(); hw != 4 {
		t.Errorf("high watermark %d, want 4", hw)
	}
	mustRead(t, p, fetchOf(2, 8, -1))
	if hw := log.HighWatermark(); hw != 8 {
		t.Errorf("high watermark %d, want 8", hw)
	}
}

// With flush.messages=1 only the synced part of the leader's log counts.
func TestHighWatermarkWaitsForTheDisk(t *testing.T) {
	w := newWorld(t)
	w.configure("t", func(c *config.Topic) { c.FlushMessages = 1 })
	p := w.leads(t0, 0, self, 2)
	w.faults.Hang(syncsJournal)
	defer w.faults.Resume()
	if _, err := p.Append(batch(t, 1000, 4), produceAll()); err != nil {
		t.Fatal(err)
	}
	if res := mustRead(t, p, fetchOf(2, 4, -1)); res.HighWatermark != 0 {
		t.Errorf("high watermark %d before the fsync, want 0", res.HighWatermark)
	}
	log, _ := p.Log()
	if err := log.Flusher.Sync(4); err != nil {
		t.Fatal(err)
	}
	p.Committer.updateHighWatermark()
	if hw := log.HighWatermark(); hw != 4 {
		t.Errorf("high watermark %d after the fsync, want 4", hw)
	}
}
