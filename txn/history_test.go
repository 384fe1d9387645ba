package txn

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// pastTransaction is the truth about a transaction of a random history.
type pastTransaction struct {
	open   OpenTransaction
	commit bool
}

// randomPast returns the records of one transactional id, and its transactions in tp. The last one may be undecided.
func randomPast(rnd *rand.Rand, tp protocol.TopicPartition) (log []logValue, past []pastTransaction) {
	version2 := rnd.IntN(2) == 0
	v := logValue{producerID: 7}
	write := func(state State) {
		v.state = state
		log = append(log, v)
	}
	write(Empty)
	for left := 1 + rnd.IntN(5); left > 0; left-- {
		v.setVersion2(version2)
		v.partitions = partitionsNamed("other-0")
		if rnd.IntN(4) > 0 {
			v.partitions = sorted(append(v.partitions, tp))
		}
		write(Ongoing)
		t := pastTransaction{open: OpenTransaction{TP: tp, ProducerID: 7, Epoch: v.epoch}}
		isUndecided := left == 1 && rnd.IntN(3) == 0
		isFenced := rnd.IntN(6) == 0
		t.commit = !isUndecided && !isFenced && rnd.IntN(4) > 0
		if v.contains(tp) {
			past = append(past, t)
		}
		if isUndecided {
			break
		}
		if version2 || isFenced {
			v.epoch++
		}
		prepared, complete := (&request{commit: t.commit}).endStates()
		write(prepared)
		if left == 1 && rnd.IntN(2) == 0 {
			break
		}
		v.partitions = nil
		write(complete)
		if isFenced {
			v = logValue{producerID: 7, epoch: v.epoch + 1}
			write(Empty)
		}
	}
	return log, past
}

// verdictOn returns the verdict on a transaction. logGap, if not nil, follows the records.
func verdictOn(t *testing.T, open OpenTransaction, log []logValue, logGap record.Batch) Verdict {
	h := newHistory(newQuestions(&Inquiry{Gaps: []PartitionGap{{TP: open.TP}}, Open: []OpenTransaction{open}}, time.Time{}))
	for i := range log {
		if err := h.Add(coordinator.Record{Key: appendKey(nil, "id"), Value: appendValue(nil, &log[i])}); err != nil {
			t.Fatal(err)
		}
	}
	if logGap != nil {
		h.AddGap(logGap)
	}
	if verdicts := h.answer().Verdicts; len(verdicts) > 0 {
		return verdicts[0]
	}
	return Verdict{Outcome: Abort}
}

// A partition's log ends inside a random transaction. The transaction log may be compacted, and may have lost its tail.
func TestVerdictsOnRandomHistories(t *testing.T) {
	proven := 0
	for seed := range uint64(20_000) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		whole, past := randomPast(rnd, protocol.TopicPartition{Topic: "t"})
		if len(past) == 0 {
			continue
		}
		victim := past[rnd.IntN(len(past))]

		log := whole
		var logGap record.Batch
		if rnd.IntN(2) == 0 {
			logGap = record.Gap(100_000)
			log = log[:rnd.IntN(len(log)+1)]
		}
		if len(log) > 0 && rnd.IntN(2) == 0 {
			log = log[rnd.IntN(len(log)):] // compaction
		}

		v := verdictOn(t, victim.open, log, logGap)
		if v.Outcome == Commit && !victim.commit {
			t.Fatalf("seed %d: %+v is committed after %+v", seed, victim, log)
		}
		isIntact := len(log) == len(whole) && logGap == nil
		last := whole[len(whole)-1]
		onlyCommits := last.state != Ongoing && !slices.ContainsFunc(whole, func(v logValue) bool { return v.state == PrepareAbort })
		isProvable := isIntact && (whole[1].version2 || onlyCommits)
		if victim.commit && isProvable {
			proven++
			if v.Outcome != Commit {
				t.Fatalf("seed %d: %+v is aborted after %+v", seed, victim, log)
			}
		}
	}
	if proven < 1000 {
		t.Errorf("only %d commits were provable", proven)
	}
}
