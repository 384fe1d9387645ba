package vfs

import (
	"errors"
	"io"
)

// RangeCopier is implemented by files that can copy bytes from another file without passing them
// through this process.
type RangeCopier interface {
	// CopyRange copies up to n bytes from position from of src to position off of this file, and returns
	// how many it has copied. It returns 0 after any failure. The caller should then read and write the
	// bytes itself, which either works or gives it the error.
	//
	// Only one goroutine at a time may call it for a file.
	CopyRange(off int64, src File, from, n int64) int64
}

// copyBuffer is how much Copy reads at once if the kernel does not copy. It fits into the cache of a
// processor.
const copyBuffer = 64 << 10

// Copy copies n bytes from position from of src to position off of dst. If possible, the kernel does
// that, and may let both files share the disk blocks. After an error some bytes may have been written.
// If src is too short, the error is io.ErrUnexpectedEOF.
func Copy(dst File, off int64, src File, from, n int64) error {
	done := copyInKernel(dst, off, src, from, n)
	if done >= n {
		return nil
	}
	return copyThroughBuffer(dst, off+done, src, from+done, n-done)
}

// copyInKernel returns how many bytes the kernel has copied before its first failure.
func copyInKernel(dst File, off int64, src File, from, n int64) (done int64) {
	kernel, ok := dst.(RangeCopier)
	if !ok {
		return 0
	}
	for done < n {
		copied := kernel.CopyRange(off+done, src, from+done, n-done)
		if copied <= 0 {
			break
		}
		done += copied
	}
	return done
}

// copyThroughBuffer reads and writes the bytes. If a file is broken, it returns the error of that file.
func copyThroughBuffer(dst File, off int64, src File, from, n int64) error {
	buf := make([]byte, min(n, copyBuffer))
	for done := int64(0); done < n; done += copyBuffer {
		part := buf[:min(n-done, copyBuffer)]
		if read, err := src.ReadAt(part, from+done); read < len(part) {
			if err == nil || errors.Is(err, io.EOF) {
				return io.ErrUnexpectedEOF
			}
			return err
		}
		if _, err := dst.WriteAt(part, off+done); err != nil {
			return err
		}
	}
	return nil
}
