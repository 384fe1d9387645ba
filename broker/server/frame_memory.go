package server

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync/atomic"
	"time"

	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

// frameBudgets is the memory for frames that do not fit a chunk. A frame keeps its memory for as long as its client
// takes to send it. With one queue, slow clients would have all memory, and the others would wait for their links.
// So there are three parts:
//
//  1. A frame takes early memory in steps, as its bytes arrive. Nobody waits for this part.
//  2. If there is none, the rest of the frame stays in its socket until it is complete. It then takes memory of
//     arrived. No frame there waits for a client, so this part is soon free again.
//  3. If the socket cannot hold the rest, the frame waits for memory of whole, for all of the rest at once.
//
// A frame waits for memory at most once, and only for frames that need no further memory. So half-read frames
// cannot wait for each other.
type frameBudgets struct{ early, arrived, whole *budget }

func newFrameBudgets(size int64) frameBudgets {
	part := size * 2 / 7
	return frameBudgets{early: newBudget(size - 2*part), arrived: newBudget(part), whole: newBudget(part)}
}

func (b *frameBudgets) usage(name string) sysbudget.Usage {
	sum := sysbudget.Usage{Name: name}
	for _, part := range []*budget{b.early, b.arrived, b.whole} {
		sum.Add(part.usage(name))
	}
	return sum
}

// maxInSocket is how many bytes of a frame the kernel is asked to hold: the largest request of a producer with
// the default settings. That memory counts for the container, too.
const maxInSocket = 1100 << 10

// largeFrame is the memory and the progress of the large frame that a connection reads or handles.
type largeFrame struct {
	budgets   *frameBudgets // nil if frames are not counted
	early     int64         // bytes taken from budgets.early
	rest      *budget       // has the memory for all further bytes, nil while the frame takes early memory
	restBytes atomic.Int64

	// For closeSlowFrames.
	blocks     atomic.Pointer[budget] // rest, until the frame is complete
	have       atomic.Int64           // bytes received
	number     atomic.Int32           // of large frames so far; it may wrap around
	seenNumber int32                  // at the last check; only closeSlowFrames uses it, and seen
	seen       int64
}

// release frees the frame's parts of the budgets.
func (l *largeFrame) release() {
	if l.early > 0 {
		l.budgets.early.release(l.early)
		l.early = 0
	}
	if l.rest != nil {
		l.rest.release(l.restBytes.Load())
		l.rest = nil
	}
}

// charge takes the memory for a body that grows to room bytes. The frame has size bytes, and have of them were read
// from the socket. charge returns the size for the body, which is that of the frame if all of it has arrived.
func (f *frameReader) charge(ctx context.Context, have, room, size int) (int, error) {
	l := f.largeFrame
	if l.budgets == nil || l.rest != nil {
		return room, nil
	}
	if l.budgets.early.tryAcquire(int64(room) - l.early) {
		l.early = int64(room)
		return room, nil
	}
	arrived, err := f.awaitRest(size - have)
	if err != nil {
		return 0, err
	}
	from, more := l.budgets.whole, int64(size)-l.early
	if arrived && more <= l.budgets.arrived.size {
		from, room = l.budgets.arrived, size
	}
	got, err := from.acquire(ctx, more)
	if err != nil {
		return 0, err
	}
	l.rest = from
	l.restBytes.Store(got)
	l.blocks.Store(from)
	return room, nil
}

// awaitRest waits until the socket has the missing bytes of a frame, or can take no more of them. It reports
// whether they have arrived.
func (f *frameReader) awaitRest(missing int) (arrived bool, err error) {
	if f.raw == nil {
		return false, nil
	}
	missing -= f.readAhead.bytes()
	var state nowait.Arrival
	err = f.await(func(fd uintptr) bool {
		state = f.lowWater.Collect(fd, min(missing, maxInSocket))
		return state != nowait.Arriving
	})
	if err != nil {
		return false, err
	}
	if state == nowait.Ended {
		return false, io.ErrUnexpectedEOF
	}
	return state == nowait.Arrived && missing <= maxInSocket, nil
}

const (
	// maxFrameWait is how long others wait for the memory of large frames before the slowest
	// connections are closed.
	maxFrameWait = 5 * time.Second
	// busyFrameRate is the minimum speed of a large frame, in bytes per second, while others wait
	// for its memory.
	busyFrameRate = 256 << 10
)

// closeSlowFrames closes connections whose large frames arrive too slowly, if others wait for their
// memory. It closes those with the most memory first, until the first waiter can continue. readers are
// the connections whose incomplete frames have memory for which others can wait.
func closeSlowFrames(readers []*conn) {
	type slow struct {
		*conn
		held int64
	}
	found := map[*budget][]slow{}
	for _, c := range readers {
		f := &c.largeFrame
		blocked, number, have := f.blocks.Load(), f.number.Load(), f.have.Load()
		if blocked != nil && number == f.seenNumber && have-f.seen < busyFrameRate*int64(sweepEvery/time.Second) {
			found[blocked] = append(found[blocked], slow{c, f.restBytes.Load()})
		}
		f.seenNumber, f.seen = number, have
	}
	for blocked, holders := range found {
		needed := blocked.needed(maxFrameWait)
		slices.SortFunc(holders, func(a, b slow) int { return cmp.Compare(b.held, a.held) })
		for _, c := range holders {
			if needed <= 0 {
				break
			}
			needed -= c.held
			c.closeWithReason("its large frame arrives too slowly, and other requests need the memory")
		}
	}
}
