package machine

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// Timers that fire in another order than that of the log each read a batch. Forwarding them must not read it again.
func TestScatteredTimersAreReadOnce(t *testing.T) {
	const batches, each = 2000, 14
	w := newWorld(t)
	random, value := rand.New(rand.NewPCG(1, 2)), strings.Repeat("x", 1000)
	for range batches {
		var messages []msg
		for i := range each {
			delayMS := 1_000_000
			if i == 0 {
				delayMS = 2000 + random.IntN(1000)
			}
			messages = append(messages, plain("", value, "relay.delay.ms="+strconv.Itoa(delayMS)))
		}
		w.produce(messages...)
	}
	w.pass(1500)
	w.now, w.log.readBytes = w.now+2000, 0 // all first records are overdue
	w.settle()
	if got := len(w.topics["out"].forwarded); got != batches {
		t.Errorf("%d timers have fired, want %d", got, batches)
	}
	if most := int64(batches * each * len(value) * 12 / 10); w.log.readBytes > most {
		t.Errorf("the leader has read %d bytes, want at most %d", w.log.readBytes, most)
	}
}

// Timers from large batches are moved into small ones. In random order each reads only its own
// record. In the order of the log many share a read.
func TestTimersReadLittle(t *testing.T) {
	const batches, each = 200, 100
	for name, c := range map[string]struct{ spreadMS, jumpMS, reads, bytes int }{
		"overdue":       {spreadMS: 1000, jumpMS: 5000, reads: batches * each * 11 / 10, bytes: batches * each * 1300},
		"random delays": {spreadMS: 1000, reads: batches * each * 11 / 10, bytes: batches * each * 1300},
		"equal delays":  {spreadMS: 1, reads: batches * each / 20, bytes: batches * each * 2000},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.log.segmentBytes = 1 << 30
			random, value := rand.New(rand.NewPCG(1, 2)), strings.Repeat("x", 1000)
			for range batches {
				var messages []msg
				for range each {
					messages = append(messages, plain("", value, "relay.delay.ms="+strconv.Itoa(5000+random.IntN(c.spreadMS))))
				}
				w.produce(messages...)
				w.pass(1)
			}
			w.pass(1500)
			w.now, w.log.reads, w.log.readBytes = w.now+int64(c.jumpMS), 0, 0
			w.pass(5000)
			if got := len(w.topics["out"].forwarded); got != batches*each {
				t.Errorf("%d timers have fired, want %d", got, batches*each)
			}
			if w.log.reads > c.reads || w.log.readBytes > int64(c.bytes) {
				t.Errorf("the leader has read %d bytes in %d reads, want at most %d in %d", w.log.readBytes, w.log.reads, c.bytes, c.reads)
			}
		})
	}
}

// The bytes of a damaged batch must not reach a target as if they were the timer.
func TestDamagedTimerIsNotPassedOn(t *testing.T) {
	w := newWorld(t)
	w.produce(timer("a", 5000))
	w.pass(1500)
	b := w.log.batches[0]
	b[len(b)-1]++
	if _, err := w.machine.Step(w.now + 5000); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("the step has the error %v, want one about a damaged batch", err)
	}
}
