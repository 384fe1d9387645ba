package vfs

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Uncached is a flag for OpenFile, together with os.O_RDONLY. Reads then come from the disk, and leave the page cache as it is.
// A file system that cannot do that reads normally.
const Uncached = 1 << 30

// uncachedAlignment must divide the position, the length and the memory address of such a read. It suits all common sector sizes.
const uncachedAlignment = 4096

// uncachedPiece is the most bytes that one system call reads.
const uncachedPiece = 256 << 10

var uncachedBuffers = sync.Pool{New: func() any {
	b := make([]byte, uncachedPiece+uncachedAlignment)
	misalignment := int(uintptr(unsafe.Pointer(unsafe.SliceData(b))) % uncachedAlignment)
	return (*[uncachedPiece]byte)(b[(uncachedAlignment-misalignment)%uncachedAlignment:])
}}

// uncachedFile allows reads at any position of a file that bypasses the page cache.
type uncachedFile struct{ *osFile }

func (fsys osFS) openUncached(name string) (File, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	opened := f.(*osFile)
	if setCacheBypass(opened.fd, true) != nil {
		return opened, nil
	}
	return uncachedFile{opened}, nil
}

func (f uncachedFile) ReadAt(p []byte, off int64) (n int, err error) {
	buffer := uncachedBuffers.Get().(*[uncachedPiece]byte)
	defer uncachedBuffers.Put(buffer)
	for n < len(p) {
		before := int((off + int64(n)) % uncachedAlignment) // the unwanted bytes at the start of the first block
		blocks := (before + len(p) - n + uncachedAlignment - 1) / uncachedAlignment
		piece := buffer[:min(blocks*uncachedAlignment, uncachedPiece)]
		read, err := syscall.Pread(f.fd, piece, off+int64(n-before))
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EINVAL) && setCacheBypass(f.fd, false) == nil: // the disk needs another alignment
			return f.osFile.ReadAt(p, off)
		case err != nil:
			return n, &os.PathError{Op: "read", Path: f.Name(), Err: err}
		case read <= before:
			return n, io.EOF
		}
		n += copy(p[n:], piece[before:read])
	}
	return n, nil
}
