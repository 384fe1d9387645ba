package commitlog

import (
	"errors"
	"io"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Range is a sequence of batches in one segment's file. The read's byte limit may cut off the
// last one. The file stays open and readable until Release, whatever happens to the log. The
// zero value is an empty range.
//
// Only one goroutine at a time may use a Range.
type Range struct {
	File vfs.File // nil if the range is empty
	Pos  int64    // position in File
	Len  int
	// BaseOffset is the base offset of the first batch. It may be lower than the requested
	// offset.
	BaseOffset int64

	segment *segment
	first   int64 // size of the first batch
}

// ReadAt reads from the range. off counts from its beginning.
func (r *Range) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= int64(r.Len) {
		return 0, io.EOF
	}
	short := int64(len(p)) > int64(r.Len)-off
	if short {
		p = p[:int64(r.Len)-off]
	}
	n, err := r.File.ReadAt(p, r.Pos+off)
	if n == len(p) {
		err = nil
		if short {
			err = io.EOF
		}
	} else if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // the log was truncated meanwhile
	}
	return n, err
}

// AppendTo appends the range's bytes to dst.
func (r *Range) AppendTo(dst []byte) ([]byte, error) {
	if r.Len == 0 {
		return dst, nil
	}
	n := len(dst)
	dst = slices.Grow(dst, r.Len)[:n+r.Len]
	if err := readFull(r.File, dst[n:], r.Pos); err != nil {
		return dst[:n], err
	}
	return dst, nil
}

// FilesScarce reports whether the files in use take more descriptors than logs may have now. A caller
// that would hold the range for long should then copy its bytes and release it.
func (r *Range) FilesScarce() bool { return r.File != nil && r.segment.file.cache.exceeds(0) }

// Release releases the file. It may be called more than once, but copies of a Range count as
// the same Range.
func (r *Range) Release() {
	if r.File != nil {
		r.segment.file.release()
		r.File, r.Len = nil, 0
	}
}
