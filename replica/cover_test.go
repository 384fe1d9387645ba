package replica

import "testing"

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
