package server

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

const (
	// maxInSocket is how many bytes of a frame the kernel is asked to hold: the largest request of a producer with
	// the default settings. It is not higher because the kernel's buffers count towards a container's memory limit too.
	maxInSocket = 1100 << 10
	// fastFill is the time in which a fast link delivers maxInSocket bytes. That is a rate of 11 MB per second.
	fastFill = 100 * time.Millisecond
)

// frameBudgets limits the memory for large frames. A frame keeps its memory for as long as its client takes to send it. If all
// frames waited for one budget, slow clients would hold all the memory, and fast clients would wait for them. The memory is
// therefore split into parts:
//
//  1. A frame first takes memory from the part "early", step by step as its bytes arrive. No frame ever waits for this part.
//  2. If that part is used up, the rest of the frame collects in the socket, until all of it or maxInSocket bytes have arrived.
//     The time that this takes shows how fast the client is.
//  3. The frame then waits for all its remaining memory at once, in the part for its client's speed: "arrived", "fast" or "slow".
//
// Half-read frames cannot deadlock. A frame waits only in step 3, and only for frames that have passed step 3. Those have all the
// memory that they need.
type frameBudgets struct {
	early   *budget.Weighted
	arrived *remainderBudget // for frames that are complete in their sockets
	fast    *remainderBudget // for larger frames, if maxInSocket bytes have arrived within fastFill
	slow    *remainderBudget // for all others

	fastFillNanos *atomic.Int64 // fastFill, unless a test changes it
}

// While other frames wait for the memory that a frame holds, that frame must arrive at a minimum speed, or its connection is closed.
var (
	highMinSpeed = minSpeed{bytes: 4 << 20, period: time.Second}
	lowMinSpeed  = minSpeed{bytes: 1280 << 10, period: 5 * time.Second}
)

// newFrameBudgets divides size bytes: 3/7 for early, 1/7 each for arrived and fast, and 2/7 for slow.
func newFrameBudgets(size int64) frameBudgets {
	seventh := size / 7
	b := frameBudgets{
		early:         budget.NewWeighted(size - 4*seventh),
		arrived:       newRemainderBudget(seventh, highMinSpeed),
		fast:          newRemainderBudget(seventh, highMinSpeed),
		slow:          newRemainderBudget(2*seventh, lowMinSpeed),
		fastFillNanos: new(atomic.Int64),
	}
	b.fastFillNanos.Store(int64(fastFill))
	return b
}

func (b *frameBudgets) usage(name string) budget.Usage {
	sum := budget.Usage{Name: name}
	for _, part := range []*budget.Weighted{b.early, b.arrived.Weighted, b.fast.Weighted, b.slow.Weighted} {
		sum.Add(part.Usage(name))
	}
	return sum
}

// largeFrame is the memory and the progress of the large frame that a connection reads or handles.
type largeFrame struct {
	conn           *conn
	budgets        *frameBudgets    // nil if frames are not counted
	early          int64            // bytes taken from budgets.early
	remainder      *remainderBudget // the part that gave the memory in step 3; nil before that step
	remainderBytes int64            // bytes taken from that part
	received       atomic.Int64     // how many bytes have been read; any goroutine may read it
}

// endReading ends the check of the frame's minimum speed. It is called when the frame is complete, or cannot be read.
func (l *largeFrame) endReading() {
	if l.remainder != nil {
		l.remainder.endReading(l)
	}
}

// release frees the frame's parts of the budgets.
func (l *largeFrame) release() {
	if l.early > 0 {
		l.budgets.early.Release(l.early)
		l.early = 0
	}
	if l.remainder != nil {
		l.remainder.Release(l.remainderBytes)
		l.remainder = nil
	}
}

// charge takes memory from the budgets before the frame's buffer grows to wanted bytes. It returns the capacity that the buffer
// gets: wanted, or frameSize if the rest of the frame will arrive soon.
func (f *frameReader) charge(ctx context.Context, received, wanted, frameSize int) (int, error) {
	l := &f.largeFrame
	if l.budgets == nil || l.remainder != nil { // the frame is not counted, or already has all its memory
		return wanted, nil
	}
	if l.budgets.early.TryAcquire(int64(wanted) - l.early) {
		l.early = int64(wanted)
		return wanted, nil
	}
	part, err := f.choosePartBySpeed(frameSize - received)
	if err != nil {
		return 0, err
	}
	more := int64(frameSize) - l.early
	if more > part.Size() {
		// The frame needs more than the whole part, so it uses the slow part instead. If the slow part is too small as well, acquireFor
		// takes all of it, and the frame uses more memory than is counted. Only one frame at a time can hold the whole slow part.
		part = l.budgets.slow
	}
	l.remainderBytes, err = part.acquireFor(ctx, l, more)
	if err != nil {
		return 0, err
	}
	l.remainder = part
	if part != l.budgets.slow { // the rest has arrived or arrives soon, so growing in steps would save nothing
		return frameSize, nil
	}
	return wanted, nil
}

// choosePartBySpeed waits until the socket has the missing bytes of a frame, or maxInSocket of them. It returns the part of
// frameBudgets that matches the speed of the client.
func (f *frameReader) choosePartBySpeed(missing int) (*remainderBudget, error) {
	b := f.largeFrame.budgets
	if f.raw == nil { // without a TCP socket, the speed cannot be measured
		return b.slow, nil
	}
	missing -= f.readAhead.bytes() // the TLS layer has already taken these from the socket
	begun := time.Now()
	var state nowait.Arrival
	// Collect lets the bytes accumulate in the socket, by raising its low-water mark: the number of bytes from which it counts as
	// readable. f.awaitSocket calls the function again whenever the socket becomes readable, until the function returns true.
	err := f.awaitSocket(func(fd uintptr) bool {
		state = f.lowWater.Collect(fd, min(missing, maxInSocket))
		return state != nowait.Arriving
	})
	switch {
	case err != nil:
		return nil, err
	case state == nowait.Ended: // the client has closed the connection
		return nil, io.ErrUnexpectedEOF
	case state == nowait.Full: // the kernel has refused to collect that many bytes, so the speed stays unknown
		return b.slow, nil
		// In the remaining cases, the state is nowait.Arrived: the socket has all the bytes that Collect was asked for.
	case missing <= maxInSocket: // the socket has the whole rest of the frame
		return b.arrived, nil
	case time.Since(begun) <= time.Duration(b.fastFillNanos.Load()):
		return b.fast, nil
	}
	return b.slow, nil
}
