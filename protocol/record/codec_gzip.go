package record

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"

	"github.com/gracchus-mq/gracchus/protocol/inflate"
)

const (
	defaultGzipLevel = 6
	gzipHeader       = 10 // the bytes of a header without optional fields
	// gzipTrailer is 8 bytes: the checksum and the size of the content. inflate.Decode needs just as many spare bytes after its
	// input, so the trailer serves as that padding.
	gzipTrailer = inflate.Padding
)

// plainGzip is the start of a header without optional fields: magic number, method and flags.
var plainGzip = []byte{0x1f, 0x8b, 8, 0}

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

// decompressGzip decompresses src into dst, which must be empty. It has a fast path for what producers write: a single gzip
// stream with a plain header. Any other input, and any failure of the fast path, goes to the gzip library, which also says what
// is wrong.
func decompressGzip(dst, src []byte, limit int) ([]byte, error) {
	// size is the decompressed size according to the trailer. It is 0 if src has no room for a header and a trailer, or if the
	// size is implausible or above limit.
	if size := sizeHint(src, Gzip, limit); size > 0 && bytes.HasPrefix(src, plainGzip) {
		dst = slices.Grow(dst, size)
		checksum := binary.LittleEndian.Uint32(src[len(src)-gzipTrailer:])
		out := dst[:size]
		decoded := inflate.Decode(out, src[gzipHeader:])
		if decoded && crc32.ChecksumIEEE(out) == checksum {
			return out, nil
		}
	}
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
