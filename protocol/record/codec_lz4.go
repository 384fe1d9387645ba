package record

import (
	"bytes"
	"io"
	"sync"

	"github.com/pierrec/lz4/v4"
)

// defaultLZ4Level is Kafka's default. Java uses the fast compressor at this level, and the
// high-compression one at all others.
const defaultLZ4Level = 9

var (
	lz4Readers = sync.Pool{New: func() any { return &lz4Reader{lz4: lz4.NewReader(nil)} }}
	lz4Writers = sync.Pool{New: func() any { return lz4.NewWriter(nil) }}
)

// lz4Reader is a decompressor together with the reader of its input, so that both are reused from the pool.
type lz4Reader struct {
	src bytes.Reader
	lz4 *lz4.Reader
}

var lz4Levels = [...]lz4.CompressionLevel{
	lz4.Level1, lz4.Level2, lz4.Level3, lz4.Level4, lz4.Level5,
	lz4.Level6, lz4.Level7, lz4.Level8, lz4.Level9,
}

// lz4Level translates Kafka's compression level to the library's. DefaultLevel means that no level was configured. The library
// has only the levels 1 to 9, so a level outside that range becomes the nearest of them.
func lz4Level(level int) lz4.CompressionLevel {
	if level == DefaultLevel || level == defaultLZ4Level {
		return lz4.Fast
	}
	return lz4Levels[min(max(level, 1), len(lz4Levels))-1]
}

// compressLZ4 writes frames like Kafka's producers: independent blocks of 64 KiB, without checksums
// of blocks or content, and without content size. Java's consumer can read only independent blocks.
func compressLZ4(dst, src []byte, level int) ([]byte, error) {
	w := lz4Writers.Get().(*lz4.Writer)
	defer func() {
		w.Reset(nil) // the pool must not keep dst alive
		lz4Writers.Put(w)
	}()
	out := bytes.NewBuffer(dst)
	w.Reset(out)
	err := w.Apply(
		lz4.BlockSizeOption(lz4.Block64Kb),
		lz4.ChecksumOption(false),
		lz4.CompressionLevelOption(lz4Level(level)),
	)
	if err != nil {
		return dst, err
	}
	if _, err := w.Write(src); err != nil {
		return dst, err
	}
	if err := w.Close(); err != nil {
		return dst, err
	}
	return out.Bytes(), nil
}

// decompressLZ4 appends the decompressed src to dst. It fails if that is more than limit bytes.
func decompressLZ4(dst, src []byte, limit int) ([]byte, error) {
	r := lz4Readers.Get().(*lz4Reader)
	defer putLZ4Reader(r)
	// readBounded reads a large output twice, first to learn its size. It calls restart before each pass.
	restart := func() (io.Reader, error) {
		r.src.Reset(src)
		r.lz4.Reset(&r.src)
		return r.lz4, nil
	}
	return readBounded(dst, restart, len(src), limit)
}

func putLZ4Reader(r *lz4Reader) {
	r.src.Reset(nil)
	lz4Readers.Put(r)
}
