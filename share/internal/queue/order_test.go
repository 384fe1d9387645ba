package queue

import (
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/state"
)

func newOrdered(t *testing.T, records int64, key func(offset int64) uint64) *script {
	s := newScript(t, records)
	s.rules.OrderByKey = true
	s.key = key
	s.Queue = New(state.State{}, &s.rules, 0, origin)
	return s
}

func keys(all ...uint64) func(int64) uint64 { return func(offset int64) uint64 { return all[offset] } }

func TestSuccessorWaitsUntilTheEndIsStored(t *testing.T) {
	s := newOrdered(t, 6, keys(1, 2, 1, 0, 0, 2))
	s.rules.DeadLetterTopic = "dlq.a"
	s.fetch(1, 10, "0-1×1 3-4×1")
	if err := s.mark(1, 0, 1, Accept, Reject); err != nil {
		t.Fatal(err)
	}
	s.write(false)
	s.fetch(2, 10, "")
	s.ack(1, 0, 1, Accept, Reject)
	s.fetch(2, 10, "2-2×1")
	s.Archive([]int64{1}, true, &s.rules)
	s.fetch(2, 10, "")
	s.write(true)
	s.fetch(2, 10, "5-5×1")
}

func TestHotKeyHoldsUpNoOtherKey(t *testing.T) {
	const hot = 1_000_000
	s := newOrdered(t, hot+3, func(offset int64) uint64 { return 1 + uint64(offset/(hot+1)) })
	s.fetch(1, 1, "0-0×1")
	s.fetch(2, 5, "1000001-1000001×1")
	if got, want := s.BlockingKeys(5), []BlockingKey{{0, hot}, {hot + 1, 1}}; !slices.Equal(got, want) {
		t.Errorf("the blocking keys are %v, want %v", got, want)
	}
	if s.Bytes() > 32*hot {
		t.Errorf("the queue takes %d bytes", s.Bytes())
	}

	if lost := s.FollowLogStart(hot-1, &s.rules); lost != hot-2 || s.Bytes() > 1<<20 {
		t.Errorf("%d records are lost, and the queue takes %d bytes", lost, s.Bytes())
	}
	s.fetch(2, 5, "") // a worker still has the first record
	s.ack(1, 0, 0, Accept)
	s.fetch(2, 5, "999999-999999×1")
}

// The index is rebuilt many times, while some keys wait and the others go on.
func TestOrderOfManyKeys(t *testing.T) {
	const records = 200_000
	key := func(offset int64) uint64 { return 1 + uint64(offset*offset/7)%3000 }
	s := newOrdered(t, records, key)
	s.rules.Backoff = []time.Duration{time.Second}
	earlier := make([]int64, records) // the previous record with the key, or -1
	last := map[uint64]int64{}
	for offset := range int64(records) {
		earlier[offset] = last[key(offset)] - 1
		last[key(offset)] = offset + 1
	}
	done := make([]bool, records)
	for round := 0; s.Start() < records; round++ {
		if round == 100_000 {
			t.Fatalf("the queue stands at %d with %+v", s.Start(), s.Counts())
		}
		var acks []Ack
		for _, d := range s.acquire(1, 300) {
			types := make([]byte, d.Len())
			for offset := d.First; offset <= d.Last; offset++ {
				if done[offset] || earlier[offset] >= 0 && !done[earlier[offset]] {
					t.Fatalf("record %d comes twice, or before record %d", offset, earlier[offset])
				}
				types[offset-d.First] = Accept
				if offset%97 == 0 && d.Count == 1 {
					types[offset-d.First] = Release
				}
			}
			acks = append(acks, Ack{d.Range, types})
		}
		for _, a := range acks {
			for i, ackType := range a.Types {
				done[a.First+int64(i)] = ackType == Accept
			}
		}
		if _, err := s.Acknowledge(1, acks, &s.rules, s.now); err != nil {
			t.Fatal(err)
		}
		s.write(true)
		s.pass(100 * time.Millisecond)
	}
	if slices.Contains(done, false) || s.Bytes() > 1<<20 {
		t.Errorf("record %d is not done, or the empty queue takes too much: %d bytes", slices.Index(done, false), s.Bytes())
	}
}

func TestUnreadableBatchIsDeliveredAlone(t *testing.T) {
	s := newOrdered(t, 4, keys(5, 0, 0, 6))
	runs := []KeyRun{{Range: Range{0, 0}, Hashes: []uint64{5}}, {Range: Range{1, 2}, Unreadable: true}, {Range: Range{3, 3}, Hashes: []uint64{6}}}
	for offset, want := range []string{"0-0×1", "1-1×1", "2-2×1"} {
		s.Keys().AddKeys(runs, &s.rules)
		s.fetch(1, 10, want)
		if limit := s.Limit(&s.rules); limit != sharestatus.LimitBatch {
			t.Errorf("the limit is %q", limit)
		}
		s.ack(1, int64(offset), int64(offset), Accept)
	}
	s.fetch(1, 10, "3-3×1")
}
