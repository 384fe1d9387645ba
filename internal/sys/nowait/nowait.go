// Package nowait makes system calls that do not block, without telling the Go scheduler.
//
// The runtime tracks every system call, so that other goroutines can use the processor of a
// blocked one. A monitoring thread checks after 20 µs, and again until everything is idle. A
// broker that responds to a request and is idle until the next one wakes this thread each time,
// which then wakes several times more. That was a quarter of the processor time for consuming.
// A call that only copies memory needs none of this, such as one to a non-blocking socket or
// for file data in the page cache.
//
// Never use this package for a call that may block. It would block a processor, and the whole
// process as soon as garbage collection starts. Writes to files may block, even those to the
// page cache, and so do reads of data that may not be cached.
//
// Such a call cannot be interrupted for garbage collection. So each call moves at most maxPiece
// bytes, which the kernel copies in some tenths of a millisecond.
//
// Errors have the type syscall.Errno. Calls are repeated after EINTR.
package nowait

// maxPiece is the largest number of bytes that one call moves.
const maxPiece = 1 << 20 // bytes
