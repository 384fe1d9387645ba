// Package nowait makes system calls that do not block, without telling the Go scheduler.
//
// The runtime tracks every system call, so that other goroutines can use the processor of a blocked one. For that, a system
// call wakes the runtime's monitoring thread. That thread checks after 20 µs, and then repeatedly until everything is idle. In a
// broker that is idle between two requests, each request thus causes several wake-ups. These took a quarter of the processor
// time that serving consumers cost. A call that only copies memory needs none of this. Examples are calls on a non-blocking
// socket, and reads of file data in the page cache.
//
// Never use this package for a call that may block. It would block a processor, and the whole
// process as soon as garbage collection starts. Writes to files may block, even those to the
// page cache, and so do reads of data that may not be cached.
//
// The garbage collector must wait even for a call that does not block. Each call therefore moves at
// most maxPiece bytes, which the kernel copies in some tenths of a millisecond.
//
// Errors have the type syscall.Errno. Calls are repeated after EINTR.
package nowait

// maxPiece is the largest number of bytes that one call moves.
const maxPiece = 1 << 20
