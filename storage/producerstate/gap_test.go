package producerstate

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

func (p *partition) appendEmpty(b record.Batch) {
	b.SetBaseOffset(p.EndOffset())
	p.Append(b)
}

// reloaded returns the state after a restart.
func (p *partition) reloaded() *partition {
	producers, err := Decode(p.Encode())
	if err != nil {
		p.t.Fatal(err)
	}
	next := newPartition(p.t)
	next.Load(producers, p.EndOffset(), 0)
	return next
}

func TestSequenceNumbersAfterGap(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		p := newPartition(t)
		expect := func(s spec, wantDuplicate bool, want error) {
			t.Helper()
			if dup, _, err := p.client(s); !errors.Is(err, want) || (dup != nil) != wantDuplicate {
				t.Errorf("restarts=%v, %+v: duplicate %v, %v", restarts, s, dup != nil, err)
			}
		}
		expect(spec{pid: 1, epoch: 1, seq: 10}, false, nil)
		expect(spec{pid: 2, seq: 0}, false, nil)
		expect(spec{pid: 1, epoch: 1, seq: 50}, false, kerr.OutOfOrderSequenceNumber)
		p.appendEmpty(record.Gap(100))
		if restarts {
			p = p.reloaded()
		}
		if p.KnowsNextSequence(1) {
			t.Error("the next sequence number is known after a gap")
		}
		expect(spec{pid: 1, epoch: 1, seq: 10}, true, nil)
		expect(spec{pid: 1, epoch: 1, seq: 5}, false, kerr.OutOfOrderSequenceNumber)
		expect(spec{pid: 1, epoch: 0, seq: 50}, false, kerr.InvalidProducerEpoch)
		expect(spec{pid: 1, epoch: 1, seq: 50}, false, nil)
		expect(spec{pid: 1, epoch: 1, seq: 60}, false, kerr.OutOfOrderSequenceNumber) // only the first batch may skip
		expect(spec{pid: 2, epoch: 1, seq: 7}, false, nil)                            // the epoch has begun in the gap
	}
}

func TestGapSurvivesSnapshots(t *testing.T) {
	p := newPartition(t)
	for _, step := range []struct {
		batch record.Batch
		want  Gap
	}{
		{record.Settlement(1), Gap{}},
		{record.Gap(9), Gap{From: 1, To: 10, Unsettled: true}},
		{record.Gap(1e9), Gap{From: 1, To: 1e9 + 10, Unsettled: true}},
		{record.Gap(10), Gap{From: 1, To: 1e9 + 20, Unsettled: true}},
		{record.Settlement(1), Gap{From: 1, To: 1e9 + 20}},
		{record.Gap(9), Gap{From: 1e9 + 21, To: 1e9 + 30, Unsettled: true}},
	} {
		p.appendEmpty(step.batch)
		p = p.reloaded()
		if p.Gap() != step.want || p.Len() != 0 {
			t.Fatalf("got %+v and %d producers, want %+v", p.Gap(), p.Len(), step.want)
		}
	}
	if entry := p.Gap().snapshotEntry(); !p.expired(entry, day.Milliseconds()) {
		t.Error("a broker that does not know the entry would keep it as a producer")
	}
}

// A marker with a new epoch makes the state forget the producer's batches. That must not count as a loss for ever.
func TestSequenceNumbersOfLaterTransactions(t *testing.T) {
	p := newPartition(t)
	expect := func(s spec, want error) {
		t.Helper()
		if _, _, err := p.client(s); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", s, err, want)
		}
	}
	p.appendEmpty(record.Gap(100))
	p.appendEmpty(record.EndTxnMarker(1, 1, 0, true, 0)) // all batches of this epoch are lost
	expect(spec{pid: 1, epoch: 1, seq: 7}, nil)
	p.appendEmpty(record.EndTxnMarker(1, 2, 0, true, 0))
	expect(spec{pid: 1, epoch: 2, seq: 7}, kerr.OutOfOrderSequenceNumber)
	p.appendEmpty(record.Gap(100))
	expect(spec{pid: 1, epoch: 2, seq: 7}, nil)
}
