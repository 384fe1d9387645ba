package floor

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
)

// The floor's system calls wait in the kernel without notice to Go's scheduler. With a notice,
// the scheduler's monitor would wake a thread for each call, which is not part of the work that
// every broker must do. Therefore each of the floor's threads occupies one of GOMAXPROCS, and
// nothing may interrupt them: there is no garbage collection (see Main) and no preemption
// (see Start).

// floorThreads is larger than the number of simultaneous connections.
const floorThreads = 64

func sendFile(socket, file int, offset int64, left int) error {
	for left > 0 {
		n, err := rawsocket.Call(unix.SYS_SENDFILE, uintptr(socket), uintptr(file), uintptr(unsafe.Pointer(&offset)), uintptr(left))
		if err != nil {
			return err
		}
		if n == 0 {
			return fmt.Errorf("the file ends at %d, and %d bytes more were to be sent", offset, left)
		}
		left -= n
	}
	return nil
}

// allocateAhead allocates blocks after the end of a file, if the file system can do that.
func allocateAhead(file int, offset, n int64) {
	_, _ = rawsocket.Call(unix.SYS_FALLOCATE, uintptr(file), unix.FALLOC_FL_KEEP_SIZE, uintptr(offset), uintptr(n))
}

func writeAt(file int, b []byte, offset int64) error {
	for len(b) > 0 {
		n, err := rawsocket.Call(unix.SYS_PWRITE64, uintptr(file), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(offset))
		if err != nil {
			return err
		}
		b, offset = b[n:], offset+int64(n)
	}
	return nil
}
