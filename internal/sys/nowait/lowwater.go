package nowait

// maxLowWater is the largest number of bytes that a reader waits for at once.
const maxLowWater = 256 << 10

// LowWater makes a socket wake its reader only when much of the expected data has arrived.
// Otherwise a slow sender costs a wake-up for every packet. The zero value belongs to a socket
// that wakes its reader for any byte.
type LowWater struct{ bytes int }

// Await is called when nothing is available and missing bytes are expected.
func (l *LowWater) Await(socket uintptr, missing int) { l.set(socket, min(missing, maxLowWater)) }

// Reset is called when all expected data has arrived.
func (l *LowWater) Reset(socket uintptr) { l.set(socket, 0) }

// set does nothing if the system does not support it.
func (l *LowWater) set(socket uintptr, n int) {
	if n != l.bytes && setReceiveLowWater(socket, max(n, 1)) == nil {
		l.bytes = n
	}
}
