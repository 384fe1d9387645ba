package nowait

// maxLowWater is the highest mark that Await sets.
const maxLowWater = 256 << 10

// maxPacket is the size of the largest TCP packet.
const maxPacket = 64 << 10

// LowWater manages the low-water mark (SO_RCVLOWAT) of a socket, so that the socket wakes its reader only when much of the
// expected data has arrived. Otherwise a slow sender costs a wake-up for every packet. The zero value stands for the default
// mark, with which any byte wakes the reader.
type LowWater struct {
	bytes int // the mark that the socket has now; 0 for the default
}

// Await sets the mark for a reader that has found no data. missing is the number of bytes that the reader still expects.
func (l *LowWater) Await(socket uintptr, missing int) { l.set(socket, min(missing, maxLowWater)) }

// Arrival says whether the bytes that a reader waits for are in its socket.
type Arrival int

// The results of Collect.
const (
	Arriving Arrival = iota // not all have arrived; the socket wakes its reader when they have
	Arrived                 // the socket has all bytes
	Full                    // the socket takes no more bytes until some are read
	Ended                   // the connection has ended before all bytes have arrived
)

// Collect lets n bytes accumulate in the socket before it wakes its reader, and reports whether they have arrived. It reads
// none of them. The result is Full if the kernel refuses the memory, and always on a system without this feature.
func (l *LowWater) Collect(socket uintptr, n int) Arrival {
	// A pass counts the unread bytes, sets the mark, and tests whether the socket is readable. If it is not, the reader can sleep.
	// If it is, the next pass finds out why: all bytes have arrived, the connection has ended, or the buffer is full.
	last := -1 // the unread bytes in the previous pass; -1 in the first pass
	for {
		// Check for the end before counting, because the last bytes may arrive just before the end.
		ended := last >= 0 && hasEnded(socket)
		have, err := unread(socket)
		if err != nil {
			return Full // the bytes cannot be counted, so the caller must read them in the ordinary way
		}
		if have >= n {
			return Arrived
		}
		if ended {
			return Ended
		}
		if have == last { // the previous pass found the socket readable, and only a full buffer is left as the reason
			return Full
		}
		if ok := l.setWithSpareRoom(socket, n); !ok {
			return Full
		}
		announceWindow(socket) // tells the sender that the buffer has grown
		if !readable(socket) {
			return Arriving
		}
		last = have
	}
}

// setWithSpareRoom sets the mark to n, and makes the receive buffer somewhat larger. It returns false if the kernel refuses the mark.
func (l *LowWater) setWithSpareRoom(socket uintptr, n int) (ok bool) {
	if l.bytes == n {
		return true
	}
	// Setting a mark makes the kernel grow the receive buffer just enough for it, and the buffer never shrinks. So set a
	// higher mark first. A quarter more is for the overhead of packets. Two packets more are needed because TCP treats a window
	// smaller than a packet as closed.
	l.set(socket, n+n/4+2*maxPacket)
	l.set(socket, n)
	return l.bytes == n // set changes l.bytes only if the kernel accepts the mark
}

// Reset is called when all expected data has arrived.
func (l *LowWater) Reset(socket uintptr) { l.set(socket, 0) }

// set sets the mark. 0 stands for the default, which is one byte. If the system refuses, l.bytes stays as it is.
func (l *LowWater) set(socket uintptr, n int) {
	if n == l.bytes {
		return
	}
	if err := setReceiveLowWater(socket, max(n, 1)); err == nil {
		l.bytes = n
	}
}
