package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

const (
	keepMS     = 60_000
	gapOffsets = 10_000
)

// from says that a target has lost the batches from an offset on.
func from(offset int64) func(record.Batch) bool {
	return func(b record.Batch) bool { return b.BaseOffset() >= offset }
}

func nothing(record.Batch) bool { return false }

// loseTail cuts the relay's log at an offset, covers the rest with a gap, and elects a leader.
func (w *world) loseTail(offset, gap int64) {
	w.Helper()
	end := w.log.end + gap
	w.log.truncate(offset)
	for w.log.end < end {
		w.append(record.Gap(int32(min(end-w.log.end, 1<<30))))
	}
	w.log.committed = w.log.end
	w.load()
}

// passOn lets each value reach its target in a batch of its own.
func (w *world) passOn(values ...string) {
	for _, v := range values {
		w.produce(plain(v, v))
		w.settle()
	}
}

// fillSegments produces records that the relay drops, so that its cleaner has work.
func (w *world) fillSegments() {
	for i := range 20 {
		m := half(fmt.Sprint("filler", w.log.end, i))
		m.value = strings.Repeat("x", int(w.log.segmentBytes/8))
		w.produce(m, decision("rollback", m.key))
	}
}

func TestLostRecordsAreSentAgain(t *testing.T) {
	for name, gap := range map[string]int64{"with a gap": gapOffsets, "on Kafka": 0} {
		for _, newLeader := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", new leader ", newLeader), func(t *testing.T) {
				w := newWorld(t)
				w.passOn("a", "b", "c")
				w.pass(1000)
				w.topics["out"].elect(gap, from(1))
				if newLeader {
					w.load()
				}
				w.pass(1000)
				w.want("out", "a", "b", "c")
				w.topics["out"].elect(gap, from(0))
				w.passOn("d")
				w.pass(1000)
				w.want("out", "a", "b", "c", "d")
				if w.resent != 5 || len(w.losses) > 0 {
					t.Errorf("%d forwarded records were sent again, and the losses are %v", w.resent, w.losses)
				}
			})
		}
	}
}

func TestLostChecksAndFailedRecordsAreSentAgain(t *testing.T) {
	w := newWorld(t, "route.gone=timer")
	w.produce(half("half"), timer("timer", 10))
	w.pass(10_000)
	for _, target := range w.topics {
		target.elect(gapOffsets, from(0))
	}
	w.pass(1000)
	w.want("out", "timer")
	w.want("checks", "half 1", "half 2", "half 3")
	w.want("failed", "timer no-target gone", "half expired")
}

func TestGapThatIsCompactedAway(t *testing.T) {
	w := newWorld(t)
	w.passOn("a", "b", "c")
	out := w.topics["out"]
	out.elect(gapOffsets, from(2))
	out.log(0).batches = nil // also the records a and b have been superseded
	w.pass(1000)
	w.want("out", "a", "b", "c")
}

func TestReceiptWithAnOldEpochIsNoLoss(t *testing.T) {
	w := newWorld(t)
	w.passOn("a")
	out := w.topics["out"]
	out.elect(0, nothing)
	out.viewLag = 1
	w.passOn("b", "c")
	out.viewLag = 0
	w.pass(1000)
	w.want("out", "a", "b", "c")
	out.elect(gapOffsets, from(2))
	w.pass(1000)
	w.want("out", "a", "b", "c")
}

func TestNewTopicOfTheSameNameGetsNoOldRecords(t *testing.T) {
	w := newWorld(t)
	w.passOn("a")
	w.pass(1000)
	w.topics["out"] = &topic{partitions: 1, id: protocol.TopicID{1}}
	w.load()
	w.passOn("b")
	w.want("out", "b")
}

func TestOriginalsStayForAWhile(t *testing.T) {
	w := newWorld(t)
	w.keepMS = keepMS
	w.passOn("a")
	w.fillSegments()
	for range 5 { // a new leader neither forgets the wait nor begins it again
		w.pass(keepMS/5 - 100)
		w.load()
	}
	if w.log.start > 0 {
		t.Fatalf("the log starts at %d", w.log.start)
	}
	w.pass(1000)
	if w.log.start == 0 {
		t.Fatal("the log start has not moved")
	}
	w.topics["out"].elect(gapOffsets, from(0))
	w.passOn("b")
	w.pass(1000)
	w.load()
	w.pass(1000)
	w.want("out", "b")
	if want := []Loss{{Target: protocol.TopicPartition{Topic: "out"}, From: 0, To: 1}}; !slices.Equal(w.losses, want) {
		t.Errorf("the losses are %v, want %v", w.losses, want)
	}
}

func TestOriginalsStayWhileTheTargetIsDown(t *testing.T) {
	for downMS, want := range map[int64][]string{maxUninspectedMS / 2: {"a"}, maxUninspectedMS + 2000: nil} {
		w := newWorld(t)
		w.keepMS = keepMS
		w.passOn("a")
		out := w.topics["out"]
		out.elect(gapOffsets, from(0))
		out.down = true
		w.fillSegments()
		w.pass(downMS)
		if c := w.machine.Counts(); c.OverdueFromMS != 0 {
			t.Errorf("a partition without pending records is overdue: %+v", c)
		}
		out.down = false
		w.pass(2000)
		w.want("out", want...)
		if len(w.losses) != 1-len(want) {
			t.Errorf("after %d ms the losses are %v", downMS, w.losses)
		}
	}
}

func TestTimeWithoutPowerDoesNotCount(t *testing.T) {
	w := newWorld(t)
	w.keepMS = keepMS
	w.passOn("a")
	w.fillSegments()
	w.pass(keepMS / 2)
	w.now += 2 * maxUninspectedMS
	out := w.topics["out"]
	out.down = true // and the view still has its old leader
	w.load()
	w.pass(10 * keepMS)
	out.elect(gapOffsets, from(0))
	out.down = false
	w.pass(2000)
	w.want("out", "a")
}

func TestLostStepsSendNothingTwice(t *testing.T) {
	w := newWorld(t, "route.gone=b")
	w.topics["out"].partitions = 3
	w.produce(plain("", "a"), plain("b", "b"), timer("timer", 100), half("committed"), half("expired"))
	kept := w.log.end
	w.pass(1500)
	w.produce(decision("commit", "committed"))
	w.pass(10_000)
	w.loseTail(kept, 5_000_000_000)
	if c := w.machine.Counts(); c.Report(w.log.end, w.now).Unread != kept {
		t.Errorf("the gap counts as unread: %+v", c)
	}
	w.passOn("new")
	w.pass(20_000)
	w.want("out", "a", "b", "timer", "committed", "new")
	w.want("checks", "committed 1", "expired 1", "expired 2", "expired 3")
	w.want("failed", "b no-target gone", "expired expired")
	w.wantPending(0)
	if w.machine.state.Receipts.Doubt.Exists() {
		t.Error("the doubt has not ended")
	}
}

func TestLostCommitReachesAllTargets(t *testing.T) {
	w := newWorld(t, "route.other=#")
	w.topics["other"] = &topic{partitions: 1}
	w.produce(half("a"))
	w.pass(500)
	kept := w.log.end
	w.produce(decision("commit", "a"))
	w.settle()
	w.topics["other"].elect(gapOffsets, from(0))
	w.loseTail(kept, gapOffsets)
	w.pass(20_000)
	w.want("out", "a")
	w.want("other", "a")
	w.want("failed")
}

func TestOnlyTheTargetThatIsDownWaitsForItsSearch(t *testing.T) {
	w := newWorld(t, "route.other=#")
	w.topics["other"] = &topic{partitions: 1}
	w.passOn("a")
	w.topics["other"].down = true
	w.loseTail(1, gapOffsets)
	w.passOn("b")
	w.want("out", "a", "b")
	if blocked := w.machine.Blocked(); len(blocked) != 1 || blocked[0].Topic != "other" {
		t.Errorf("the blocked targets are %v", blocked)
	}
	w.must(w.machine.journal.writeCheckpoint(w.now))
	w.load()
	w.topics["other"].down = false
	w.pass(2000)
	w.want("out", "a", "b")
	w.want("other", "a", "b")
}

func TestRecordThatWasCompactedAwayDoesNotEndUpLast(t *testing.T) {
	w := newWorld(t)
	w.limits.Batch = 1
	w.load()
	w.produce(plain("other", "other"), plain("key", "old"), plain("key", "new"))
	w.settle()
	log := w.topics["out"].log(0)
	log.batches = slices.Delete(log.batches, 1, 2)
	w.loseTail(3, gapOffsets)
	w.pass(1000)
	w.want("out", "other", "old", "new", "old", "new")
}

// Receipts are in a header, so they change neither the version nor the number of records.
func TestReceiptsKeepTheStoredVersion(t *testing.T) {
	w := newWorld(t)
	w.passOn("a", "b")
	w.must(w.machine.journal.writeCheckpoint(w.now))
	for _, b := range w.log.batches {
		var r record.Record
		r.Decode(b.Payload())
		if b.IsControl() && (r.Value[0] != 2 || b.Count() != 1) {
			t.Errorf("the batch at %d has version %d and %d records", b.BaseOffset(), r.Value[0], b.Count())
		}
	}
}

// One lane waits for a commit that does not come, and its target gets a new leader. The other lane has a batch to repeat.
func TestRetryGoesOnWhileAnotherTargetNeedsAnInspection(t *testing.T) {
	w := newWorld(t, "route.out=a", "route.other=b")
	w.topics["other"] = &topic{partitions: 1}
	w.topics["out"].down = true
	w.passOn("a")
	w.produce(plain("b", "b"))
	w.step() // the high watermark stands still from here on
	w.topics["other"].elect(0, nothing)
	for range 2 {
		w.step()
	}
	if len(w.sends) != 1 || w.sends[0].Target.Topic != "out" || len(w.inspections) != 1 {
		t.Errorf("%d sends and %d inspections have begun, want one of each", len(w.sends), len(w.inspections))
	}
}

func TestLongKeepTimeDoesNotSwellCheckpoints(t *testing.T) {
	const dayMS = 24 * 3_600_000
	w := newWorld(t)
	w.keepMS = dayMS
	for range 2000 {
		w.passOn("a")
		w.pass(1000)
	}
	size := 0
	for part := range w.machine.state.Receipts.Checkpoint(w.limits.ChangeBytes) {
		size += len(part)
	}
	if size > 1000 {
		t.Errorf("the receipts take %d bytes of a checkpoint", size)
	}
	lastForwardMS := w.now - 1000
	if location, _ := w.machine.state.Receipts.HeldFrom(lastForwardMS+dayMS-1, dayMS); location >= w.log.end {
		t.Error("the last original is not kept for the whole time")
	}
}

func TestRecordsWithoutKeysAreSpreadAtAnyDistance(t *testing.T) {
	const recordsEach = 1000
	for _, partitions := range []int32{2, 3, 8, 12, 50} {
		for distance := int64(1); distance <= 100; distance++ {
			counts := make([]int, partitions)
			for i := range recordsEach * int64(partitions) {
				counts[new(router).choose("out", partitions, &message{sourceOffset: i * distance}).Partition]++
			}
			if slices.Min(counts) < recordsEach*9/10 || slices.Max(counts) > recordsEach*11/10 {
				t.Errorf("at a distance of %d offsets, the partitions get %v", distance, counts)
			}
		}
	}
}

func TestRefusedSequenceShowsALossBeforeTheViewDoes(t *testing.T) {
	w := newWorld(t)
	w.passOn("a", "b")
	out := w.topics["out"]
	out.elect(0, from(1))
	out.viewLag = 1
	w.passOn("c")
	w.pass(2000)
	out.viewLag = 0
	w.pass(2000)
	w.want("out", "a", "b", "c")
}

func TestLostStepsWhileMemoryIsShort(t *testing.T) {
	w := newWorld(t)
	w.limits.WorkBytes = 10_000
	w.produce(slices.Repeat([]msg{plain("", "a")}, 2*manyQueued)...)
	w.pressure.Pending = true
	w.loseTail(w.log.end, gapOffsets)
	w.pass(1000)
	if got := len(w.topics["out"].forwarded); got != 2*manyQueued {
		t.Errorf("the target has %d forwarded records, want %d", got, 2*manyQueued)
	}
}

func TestNothingExpiresWhileATargetMayProveALostCommit(t *testing.T) {
	w := newWorld(t, "check.max=1")
	w.produce(half("a"))
	w.pass(500)
	kept := w.log.end
	w.produce(decision("commit", "a"))
	w.settle()
	w.topics["out"].down = true
	w.loseTail(kept, gapOffsets)
	w.pass(20_000)
	w.topics["out"].down = false
	w.pass(20_000)
	w.want("out", "a")
	w.want("failed")
}

func TestOriginalsThatAreBeingDeletedAreNotQueued(t *testing.T) {
	w := newWorld(t)
	w.trimHangs = true
	w.passOn("a")
	w.fillSegments()
	w.pass(keepMS)
	w.topics["out"].elect(gapOffsets, from(0))
	w.pass(1000)
	if w.resent > 0 || len(w.losses) != 1 {
		t.Errorf("%d forwarded records were sent again, and the losses are %v", w.resent, w.losses)
	}
}

func TestRepairOfMoreLostRecordsThanAStepHolds(t *testing.T) {
	const forwarded = 5000
	w := newWorld(t)
	w.limits.ChangeBytes = 256
	w.load()
	w.produce(slices.Repeat([]msg{plain("", "a")}, forwarded)...)
	w.settle()
	checkpoint := w.machine.journal.checkpointOffset
	w.topics["out"].elect(gapOffsets, from(0))
	w.step()
	w.inspect(0)
	w.step()
	if w.machine.journal.checkpointOffset == checkpoint {
		t.Error("the repair is not in a checkpoint")
	}
	w.load()
	w.pass(1000)
	if got := len(w.topics["out"].forwarded); got != forwarded {
		t.Errorf("the target has %d forwarded records, want %d", got, forwarded)
	}
}

// The target remembers only five batches of a producer, so it would not recognize the repeated one.
func TestSearchAfterLostStepsCoversAnOldOpenBatch(t *testing.T) {
	w := newWorld(t)
	w.limits.Batch = 1
	w.load()
	w.passOn("a")
	w.produce(plain("b", "b"))
	w.step()
	w.log.committed = w.log.end
	w.step()
	late := w.topics.send(w.sends[0], w.now)
	w.sends = nil
	w.pass(2 * clockMarginMS)
	w.passOn("c", "d", "e", "f", "g", "h")
	w.pass(1000)
	kept := w.log.end
	w.must(w.machine.Sent(late, w.now))
	w.settle()
	w.loseTail(kept, gapOffsets)
	w.pass(2000)
	w.want("out", "a", "b", "c", "d", "e", "f", "g", "h")
}
