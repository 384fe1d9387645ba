package replica

import (
	"testing"
	"testing/synctest"
)

// The limit is renewed in the background, so it can arrive between an append and its acknowledgement. On the only replica, a
// producer with acks=1 must still find its record at once.
func TestRecordIsCommittedWhenItIsCovered(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5, 1)
	p.shared.syncer.stop() // it would move the high watermark, but may come late
	log := p.roleState.Load().log
	for range 10 {
		req := produceAll()
		req.Acks, req.DefersCover = AcksLeader, true
		r := mustAppend(t, p, req, batch(t, 1, 10))
		if err := log.Limit().Cover(r.LastOffset + 1); err != nil {
			t.Fatal(err)
		}
		if r.NeedsCover {
			if _, done := p.Committer.NotifyCovered(r.LastOffset+1, r.LeaderEpoch, nil); !done {
				t.Fatal("the produce waits for a limit that is stored")
			}
		}
		if hw := log.HighWatermark(); hw <= r.LastOffset {
			t.Fatalf("offset %d is acknowledged, but the high watermark is %d", r.LastOffset, hw)
		}
		log.Limit().Set(0, 0) // as for an idle log
	}
}

// The limit of an idle log can be lowered between an append and the check of its cover.
func TestProduceAfterTheLimitWasLowered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		p := w.leads(t0, 5, self, 2)
		mustAppend(t, p, produce, batch(t, 1, 1))
		synctest.Wait()
		result := mustAppend(t, p, produce, batch(t, 1, 1))
		p.roleState.Load().log.Limit().Lower(0)
		notified := make(chan error, 1)
		_, done := p.Committer.NotifyCovered(result.LastOffset+1, result.LeaderEpoch, func(err error) { notified <- err })
		synctest.Wait()
		if done || len(notified) == 0 || <-notified != nil || p.roleState.Load().coveredEnd() <= result.LastOffset {
			t.Error("the produce must wait for a new limit, and then succeed")
		}
	})
}
