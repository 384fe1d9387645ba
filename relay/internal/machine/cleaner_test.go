package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

const day = 24 * 3600 * 1000

// traffic passes about 100 kB a second through the relay.
func (w *world) traffic(seconds int) {
	for range seconds {
		w.produce(slices.Repeat([]msg{plain("traffic", strings.Repeat("x", 1000))}, 100)...)
		w.pass(1000)
	}
}

func TestOldRecordsDoNotKeepTheLog(t *testing.T) {
	w := newWorld(t, "route.out=traffic", "route.down=old", "route.also-down=old", "route.late=timer")
	w.topics["down"], w.topics["also-down"], w.topics["late"] = &topic{partitions: 1, down: true}, &topic{partitions: 1, down: true}, &topic{partitions: 1}
	w.produce(timer("timer", 30*day), plain("old", "a"), plain("old", "b"))
	w.traffic(100)
	w.pass(settleMS)
	if got := w.log.bytes(); got > 2<<20 {
		t.Errorf("the log keeps %d bytes of 10 MB", got)
	}
	w.load()
	w.wantPending(3)
	w.topics["down"].down, w.topics["also-down"].down = false, false
	w.now += 30 * day
	w.pass(2000)
	w.want("late", "timer")
	w.want("down", "a", "b")
	w.want("also-down", "a", "b")
	if got := w.topics["late"].forwarded[0].header("relay.source"); got != "in:7:0" {
		t.Errorf("the source is %s", got)
	}
}

func TestShortLeadershipsFreeTheLog(t *testing.T) {
	w := newWorld(t)
	w.produce(timer("a", day))
	for range 20 {
		w.traffic(5)
		w.load()
	}
	if w.settle(); w.log.bytes() > 2<<20 {
		t.Errorf("the log keeps %d bytes of 10 MB", w.log.bytes())
	}
	w.wantPending(1)
}

// Checkpoints and moves are garbage in the next round, too. The cleaner must not chase them for ever.
func TestCleanerComesToRest(t *testing.T) {
	w := newWorld(t)
	w.log.segmentBytes, w.limits.ChangeBytes = 64<<10, 16<<10
	w.load()
	for i := range 20 {
		var timers []msg
		for j := range 1000 {
			timers = append(timers, timer(fmt.Sprint(i, "-", j), day))
		}
		w.produce(timers...)
		w.pass(1000)
	}
	w.pass(600_000)
	end := w.log.end
	if w.pass(600_000); w.log.end != end {
		t.Errorf("an idle partition has appended %d records", w.log.end-end)
	}
	w.load()
	w.wantPending(20_000)
}

// The remembered decisions make the checkpoint larger than a segment, although nothing is pending.
func TestLargeCheckpointIsNoGarbage(t *testing.T) {
	w := newWorld(t)
	w.log.segmentBytes, w.limits.ChangeBytes = 64<<10, 16<<10
	w.load()
	for i := range 40 {
		var messages []msg
		for j := range 400 {
			id := fmt.Sprint(i, "-", j)
			messages = append(messages, half(id), decision("rollback", id))
		}
		w.produce(messages...)
		w.pass(100)
	}
	w.pass(2000)
	end := w.log.end
	if w.pass(2000); w.log.end != end || w.log.start == 0 {
		t.Errorf("an idle partition has appended %d records, and its log starts at %d", w.log.end-end, w.log.start)
	}
}

// A new leader may lack the moves and the checkpoint that are not committed.
func TestLogStartWaitsForTheCommit(t *testing.T) {
	w := newWorld(t)
	w.produce(timer("a", day))
	w.traffic(11)
	for range 100 {
		w.now += 1000
		w.step()
	}
	if w.log.start != 0 || w.log.end == w.log.committed {
		t.Fatalf("the log starts at %d while %d records are not committed", w.log.start, w.log.end-w.log.committed)
	}
	if w.settle(); w.log.start == 0 {
		t.Error("the log start has not moved after the commit")
	}
}

func TestLoadReadsOnlyTheEnd(t *testing.T) {
	w := newWorld(t)
	w.log.segmentBytes, w.limits.Checkpoint = 1<<30, 200_000
	w.load()
	w.produce(timer("a", day))
	w.traffic(50)
	w.log.readBytes = 0
	if w.load(); w.log.readBytes > 500_000 {
		t.Errorf("the new leader has read %d of %d bytes", w.log.readBytes, w.log.bytes())
	}
	w.wantPending(1)
}

func TestTimersLeaveLargeBatches(t *testing.T) {
	w := newWorld(t)
	var timers []msg
	for i := range 500 {
		m := timer(fmt.Sprint(i), int64(i+1)*5000) // the cache is empty at each of them
		m.value = strings.Repeat("x", 1000)
		timers = append(timers, m)
	}
	w.produce(timers...)
	w.pass(4000)
	w.log.readBytes = 0
	w.pass(500 * 5000)
	if n := len(w.topics["out"].forwarded); n != 500 || w.log.readBytes > 500*2*moveBatchBytes {
		t.Errorf("%d timers have read %d bytes", n, w.log.readBytes)
	}
}

func TestTimersThatAreDueTogetherShareARead(t *testing.T) {
	w := newWorld(t)
	w.log.segmentBytes = 1 << 30
	var timers []msg
	for i := range 500 {
		m := timer(fmt.Sprint(i), int64(i%50+1)*5000) // ten at a time, far apart in the batch
		m.value = strings.Repeat("x", 1000)
		timers = append(timers, m)
	}
	w.produce(timers...)
	w.pass(4000)
	w.log.reads = 0
	w.pass(50 * 5000)
	if n := len(w.topics["out"].forwarded); n != 500 || w.log.reads > 100 {
		t.Errorf("%d timers have caused %d reads, want about one for ten", n, w.log.reads)
	}
}

func TestRecordThatIsLargerThanASegmentStays(t *testing.T) {
	w := newWorld(t)
	large := timer("large", day)
	large.value = strings.Repeat("x", 2<<20)
	w.append(w.batch(record.NewBuilder().SetCodec(record.Gzip, record.DefaultLevel), large))
	w.traffic(60)
	w.now += day
	w.pass(cleanBackoffMS + 1000)
	if forwarded := w.topics["out"].forwarded; forwarded[len(forwarded)-1].value != large.value || w.log.start == 0 {
		t.Errorf("the last forwarded record has %d bytes, and the log starts at %d", len(forwarded[len(forwarded)-1].value), w.log.start)
	}
}

// Kafka accepts DeleteRecords for a relay partition.
func TestDeletedRecords(t *testing.T) {
	w := newWorld(t, "route.down=blocked")
	w.topics["down"] = &topic{partitions: 1, down: true}
	w.produce(timer("deleted", day), plain("blocked", "deleted"))
	w.produce(timer("kept", day), plain("blocked", "kept"))
	w.pass(1000)
	w.must(w.machine.journal.writeCheckpoint(w.now))
	w.log.moveStart(2)
	if w.load(); w.machine.Lost != 2 {
		t.Errorf("%d records are lost, want 2", w.machine.Lost)
	}
	w.load()
	w.wantPending(2)

	kept := w.log.end
	w.produce(timer("last", 100))
	w.pass(1000)
	w.log.moveStart(kept)
	if w.load(); w.machine.Lost != -1 {
		t.Errorf("Lost is %d without the checkpoint", w.machine.Lost)
	}
	w.pass(1000)
	w.want("out", "deleted", "kept", "last", "last")
}
