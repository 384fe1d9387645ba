package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// blockSize is how many bytes of a file are read at once during a search.
const blockSize = 4096

// blocks is a pool of buffers with blockSize bytes.
var blocks = sync.Pool{New: func() any { return new([blockSize]byte) }}

// readFull is ReadAt that returns an error if the file is too short.
func readFull(f vfs.File, p []byte, off int64) error {
	n, err := f.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = &fs.PathError{Op: "read", Path: f.Name(), Err: io.ErrUnexpectedEOF}
	}
	return err
}

// isBlank reports whether b has only zeros, as a preallocated file does.
func isBlank(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }
