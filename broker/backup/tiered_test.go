package backup

import (
	"context"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

func (s *site) tieredRestore() *TieredRestore {
	s.t.Helper()
	existing, err := Inspect(s.t.Context(), s.zk)
	if err != nil {
		s.t.Fatal(err)
	}
	r, err := NewTieredRestore(existing, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

func restoreTiered(ctx context.Context, r *TieredRestore, zk *session.Client) error {
	topic := TieredTopic{Name: "t", ID: idA, Partitions: 2, Config: keepAll(""), HighestEpoch: 7_000_000, HighestProducerID: 4e18}
	if _, _, err := r.Begin(ctx, zk, 5, []TieredTopic{topic}); err != nil {
		return err
	}
	return r.Finish(ctx, zk)
}

// Wherever a restore from a bucket ends, the next one completes it.
func TestInterruptedTieredRestore(t *testing.T) {
	for after, done := 1, false; !done; after++ {
		s := newSite(t)
		relay := zkmetatest.NewRelay(s.dial)
		zk := connect(t, relay.Dial)
		ctx, kill := context.WithCancel(t.Context())
		writes := 0
		relay.LoseRequest(func(op zkproto.Op) bool {
			if zkmetatest.IsWrite(op) {
				writes++
			}
			if writes == after {
				kill()
			}
			return writes >= after && zkmetatest.IsWrite(op)
		})
		done = restoreTiered(ctx, s.tieredRestore(), zk) == nil
		kill()
		if state, _, err := s.tieredRestore().Topic("t", idA); err != nil || done != (state == TopicPresent) {
			t.Fatalf("after %d writes: state %d, %v", after, state, err)
		}
		// Writes of the interrupted restore may still arrive, and the next one notices them.
		for attempt := 0; !done; attempt++ {
			if err := restoreTiered(t.Context(), s.tieredRestore(), s.zk); err == nil {
				break
			} else if attempt == 2 {
				t.Fatal(err)
			}
		}
		s.check("/cluster/id", `"id":`)
		s.check("/brokers/topics/t", idA.String())
		s.check("/brokers/topics/t/partitions/1/state", `"isr":[5]`)
		s.check(zkmeta.ProducerIDBlockPath, `"block_end":"400000000000000`)
		if epoch := s.tieredRestore().existing.highestEpoch; epoch < 8_000_000 || t.Failed() {
			t.Fatalf("after %d writes: epoch %d", after, epoch)
		}
	}
}

func TestTieredRestoreNoticesAnother(t *testing.T) {
	s := newSite(t)
	late := s.tieredRestore()
	if err := restoreTiered(t.Context(), s.tieredRestore(), s.zk); err != nil {
		t.Fatal(err)
	}
	if err := restoreTiered(t.Context(), late, s.zk); err == nil || !strings.Contains(err.Error(), "meanwhile") {
		t.Errorf("an outdated plan: %v", err)
	}
}
