package coordinator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
)

func withLogStart(cfg *counterConfig) {
	cfg.LogStart = &LogStart[*counter]{Interval: time.Second, OldestNeeded: func(c *counter) (int64, bool) { return c.base, c.base >= 0 }}
}

// expectStart lets the runtime move the log start of partition 0, and compares it.
func (l *lab) expectStart(want int64) {
	l.t.Helper()
	time.Sleep(time.Second)
	synctest.Wait()
	if start, _, _ := l.log.Bounds(0); start != want {
		l.t.Errorf("the log starts at %d, want %d", start, want)
	}
}

// keysIn returns n keys of partition 0.
func keysIn(n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Sprint("k", i); PartitionFor(key, 2) == 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// The log start follows the oldest record that a key needs, and the next leader loads the same state.
func TestLogStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New(), withLogStart)
		defer l.r.Stop()
		keys := keysIn(2)
		a, b := keys[0], keys[1]
		for _, key := range []string{a, b, a, a} { // offsets 0 to 3
			<-l.add(key, 1)
		}
		l.expectStart(1)
		<-l.add(b, 1)
		l.expectStart(3)

		// While the partition loads, no key says what it needs.
		follow(l.r, l.log, 0, 6)
		l.log.Hold(true)
		lead(l.r, l.log, 0, 7)
		l.expectStart(3)
		l.log.Acknowledge(nil, false)
		l.expectStart(3)
		l.expect(a, 3)
		l.expect(b, 2)
	})
}

// A record stays while its key does not know yet where it is, even if later records are known.
func TestLogStartKeepsUnreportedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New(), withLogStart)
		defer l.r.Stop()
		keys := keysIn(2)
		old, young := keys[0], keys[1]
		<-l.add(old, 1)
		l.log.Hold(true)
		l.add(old, 1) // offset 1

		// These two share the batch at offset 2. The first response blocks, so the young key does not
		// learn of its record.
		release := make(chan struct{})
		addTo(l.r, old, 1, func(int64, error) { <-release })
		added := l.add(young, 1)
		l.log.Acknowledge(nil, false)
		synctest.Wait()
		<-l.add(old, 1) // offset 4
		l.expectStart(2)
		close(release)
		l.expectAdded(added, 1, nil)
		l.expectStart(2)
		<-l.add(young, 1)
		l.expectStart(4)
	})
}
