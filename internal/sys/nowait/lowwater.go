package nowait

// maxLowWater is the largest number of bytes that a reader waits for at once.
const maxLowWater = 256 << 10

// maxPacket is the size of the largest TCP packet.
const maxPacket = 64 << 10

// LowWater makes a socket wake its reader only when much of the expected data has arrived.
// Otherwise a slow sender costs a wake-up for every packet. The zero value belongs to a socket
// that wakes its reader for any byte.
type LowWater struct{ bytes int }

// Await is called when nothing is available and missing bytes are expected.
func (l *LowWater) Await(socket uintptr, missing int) { l.set(socket, min(missing, maxLowWater)) }

// Arrival says how far the bytes are that a reader leaves in its socket.
type Arrival int

// The results of Collect.
const (
	Arriving Arrival = iota // the socket wakes its reader when that changes
	Arrived                 // the socket has all bytes
	Full                    // the socket takes no more bytes until some are read
	Ended                   // the connection has ended before all bytes have arrived
)

// Collect lets the socket hold n bytes before it wakes its reader, and reports how far they are. It reads none of them.
// The kernel may refuse the memory. On a system that cannot do this, the result is always Full.
func (l *LowWater) Collect(socket uintptr, n int) Arrival {
	for last := -1; ; {
		ended := last >= 0 && hasEnded(socket) // first, because the last bytes may come just before the end
		have, err := unread(socket)
		if err != nil {
			return Full
		}
		if have >= n {
			return Arrived
		}
		if ended {
			return Ended
		}
		if have == last {
			return Full
		}
		if l.bytes != n {
			// The kernel makes the buffer just large enough for the mark, and never smaller again. The first mark adds room for
			// the overhead of packets, and for the last window, which counts as closed below the size of a packet.
			l.set(socket, n+n/4+2*maxPacket)
			l.set(socket, n)
		}
		if l.bytes != n {
			return Full
		}
		announceWindow(socket)
		if !readable(socket) {
			return Arriving
		}
		last = have
	}
}

// Reset is called when all expected data has arrived.
func (l *LowWater) Reset(socket uintptr) { l.set(socket, 0) }

// set does nothing if the system does not support it.
func (l *LowWater) set(socket uintptr, n int) {
	if n != l.bytes && setReceiveLowWater(socket, max(n, 1)) == nil {
		l.bytes = n
	}
}
