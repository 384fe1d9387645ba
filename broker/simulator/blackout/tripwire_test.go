package blackout

import (
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// tripwire stops a broker before a chosen change of a disk. Such changes take no simulated time, so a failure that is chosen by the
// clock never falls between two of them.
//
// The stopped goroutine holds mutexes, so the clock stands until release. While the tripwire is armed, the goroutine of the test
// must wait only in sleep.
type tripwire struct {
	left     atomic.Int64 // the number of changes until it trips; 0 or less if it is not armed
	tripped  chan struct{}
	released chan struct{}

	// Only the goroutine of the test uses these.
	isArmed bool
	holds   bool // it has tripped, and is not released yet
}

func newTripwire() *tripwire {
	return &tripwire{tripped: make(chan struct{}), released: make(chan struct{})}
}

func (t *tripwire) arm(changes int) {
	t.isArmed = true
	t.left.Store(int64(changes))
}

// sleep returns false at once when the tripwire trips.
func (t *tripwire) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.tripped:
		t.isArmed = false
		t.holds = true
		return false
	}
}

func (t *tripwire) beforeCall(_ *vfstest.Mem, call vfstest.Call) {
	if call.Op.Changes() && t.left.Add(-1) == 0 {
		t.tripped <- struct{}{}
		<-t.released
	}
}

// disarm makes sure that the tripwire stops no further broker.
func (t *tripwire) disarm() {
	left := t.left.Swap(0)
	if t.isArmed && left <= 0 { // it trips just now
		<-t.tripped
		t.holds = true
	}
	t.isArmed = false
}

func (t *tripwire) release() {
	if t.holds {
		t.released <- struct{}{}
		t.holds = false
	}
}
