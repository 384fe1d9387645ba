package record

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	defaultGzipLevel = 6
	gzipHeader       = 10 // the bytes of a header without optional fields
	gzipTrailer      = 8  // the checksum and the size of the content
)

// Readers and writers are kept in pools, because their tables are large compared with most batches. Each is reset to nil
// before it goes back, so that the pool holds no reference to the data.
var (
	gzipReaders = sync.Pool{New: func() any { return new(gzipReader) }}
	gzipWriters [gzip.BestCompression + 1]sync.Pool // by level
)

type gzipReader struct {
	src bytes.Reader
	gz  gzip.Reader
}

func compressGzip(dst, src []byte, level int) ([]byte, error) {
	if level == DefaultLevel || level == gzip.DefaultCompression {
		level = defaultGzipLevel
	}
	level = min(max(level, gzip.BestSpeed), gzip.BestCompression)
	out := bytes.NewBuffer(dst)
	w, _ := gzipWriters[level].Get().(*gzip.Writer)
	if w == nil {
		var err error
		if w, err = gzip.NewWriterLevel(out, level); err != nil {
			return dst, err
		}
	} else {
		w.Reset(out)
	}
	if _, err := w.Write(src); err != nil {
		return dst, err
	}
	if err := w.Close(); err != nil {
		return dst, err
	}
	w.Reset(nil)
	gzipWriters[level].Put(w)
	return out.Bytes(), nil
}

// decompressGzip decompresses src into dst, which must be empty. src may have several members, but no other bytes after them.
func decompressGzip(dst, src []byte, limit int) ([]byte, error) {
	r := gzipReaders.Get().(*gzipReader)
	defer func() {
		r.src.Reset(nil)
		gzipReaders.Put(r)
	}()
	// readBounded reads a large output twice, first to learn its size. It calls restart before each pass.
	restart := func() (io.Reader, error) {
		r.src.Reset(src)
		err := r.gz.Reset(&r.src)
		return &r.gz, err
	}
	return readBounded(dst, restart, len(src), limit)
}
