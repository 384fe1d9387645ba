package commitlog

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Range is the result of reading a log: a sequence of batches in the file of a local segment, or in a Source (see below) if
// the segment is in remote storage. The read's byte limit may cut off the last batch. The file stays open and readable until
// Release, whatever happens to the log. The zero value is an empty range.
//
// Only one goroutine at a time may use a Range.
type Range struct {
	File io.ReaderAt // nil if the range is empty
	Pos  int64       // position in File
	Len  int
	// BaseOffset is the base offset of the first batch. It may be lower than the requested
	// offset.
	BaseOffset int64

	segment        *segment // nil if File is a Source
	firstBatchSize int64
	verifiedEnd    int64         // the offset after the last batch that has had a check, or 0
	verifiedAt     time.Duration // since clockBegan; 0 if the batches have had no check
}

// Source has batches of a remote segment. ReadAt takes positions in that segment.
type Source interface {
	io.ReaderAt
	// Clone returns a Source with the same batches, which must be released separately.
	Clone() Source
	Release()
}

// RangeOf returns a range of the batches in s. Releasing the range releases s.
func RangeOf(s Source, position int64, length int, baseOffset int64) Range {
	return Range{File: s, Pos: position, Len: length, BaseOffset: baseOffset}
}

// IsRemote reports whether the range has batches of a Source.
func (r *Range) IsRemote() bool {
	if r.segment != nil {
		return false
	}
	_, ok := r.File.(Source)
	return ok
}

// CloneRemote returns a copy of a remote range, which must be released separately.
func (r *Range) CloneRemote() Range {
	return RangeOf(r.File.(Source).Clone(), r.Pos, r.Len, r.BaseOffset)
}

// ReadAt reads from the range. off counts from its beginning.
func (r *Range) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= int64(r.Len) {
		return 0, io.EOF
	}
	pastEnd := int64(len(p)) > int64(r.Len)-off // io.ReaderAt requires an error for such a read
	if pastEnd {
		p = p[:int64(r.Len)-off]
	}
	n, err := r.File.ReadAt(p, r.Pos+off)
	complete := n == len(p)
	switch {
	case complete && pastEnd:
		return n, io.EOF
	case complete: // ignore err: a file may return io.EOF together with its last bytes
		return n, nil
	case errors.Is(err, io.EOF): // the log was truncated meanwhile
		return n, io.ErrUnexpectedEOF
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
	var err error
	if file, ok := r.File.(vfs.File); ok {
		err = readFull(file, dst[n:], r.Pos) // like ReadAt, but its errors name the file
	} else {
		_, err = r.ReadAt(dst[n:], 0)
	}
	if err != nil {
		return dst[:n], err
	}
	return dst, nil
}

// FilesScarce reports whether the range keeps a local file open while the broker is over its budget of file descriptors.
// A caller that would hold the range for long should then copy its bytes and release it.
func (r *Range) FilesScarce() bool {
	const toleratedExcess = 0 // descriptors above the budget
	holdsLocalFile := r.File != nil && r.segment != nil
	return holdsLocalFile && r.segment.file.dir.cache.exceeds(toleratedExcess)
}

// Release releases the file. A second call on the same variable does nothing. If the Range was copied by assignment,
// only one of the copies may be released.
func (r *Range) Release() {
	switch {
	case r.File == nil:
		return
	case r.segment != nil:
		r.segment.file.release()
	default:
		r.File.(Source).Release()
	}
	r.File = nil
	r.Len = 0
}
