package objects

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// get opens a range of one of a segment's objects. It also returns the object's key.
func (s *Store) get(
	ctx context.Context, segment *remote.Segment, suffix string, position, length int64,
) (body io.ReadCloser, objectKey string, err error) {
	stem, err := s.stem(segment)
	if err != nil {
		return nil, "", err
	}
	body, err = s.bucket.GetRange(ctx, stem+suffix, position, length)
	return body, stem + suffix, err
}

// CheckKey returns an error if the store lacks the encryption key for the segment. The error wraps ErrDamaged and ErrUnknownKeyPair.
func (m *Manifest) CheckKey() error {
	if m.keyErr != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, m.keyErr)
	}
	return nil
}

// ReadIndex downloads an index. It returns nil without a request if the index is empty or absent.
func (s *Store) ReadIndex(ctx context.Context, segment *remote.Segment, m *Manifest, kind IndexKind) ([]byte, error) {
	if err := m.CheckKey(); err != nil {
		return nil, fmt.Errorf("cannot read %v: %w", segment, err)
	}
	place := m.indexes[kind]
	if place.Size == 0 {
		return nil, nil
	}
	body, objectKey, err := s.get(ctx, segment, IndexesSuffix, int64(place.Position), int64(place.Size))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	index := make([]byte, place.Size) // a damaged size cannot exhaust the memory: get fails unless the object has this range
	if _, err := io.ReadFull(body, index); err != nil {
		return nil, err
	}
	if m.checksums != nil && m.checksums[kind] != checksum(index) {
		return nil, s.damaged(objectKey, fmt.Errorf("the checksum of the %v is wrong", kind))
	}
	if index, err = m.key.open(index); err != nil { // decrypts, if the segment is encrypted
		return nil, s.damaged(objectKey, fmt.Errorf("the %v: %w", kind, err))
	}
	return index, nil
}

// OpenLog returns a reader for length bytes of the segment's file, from a position on. A length of −1 means up to the end. It makes one
// request. The caller must check the CRC of each batch. Only one goroutine may read and close the reader. To interrupt a read, end ctx.
func (s *Store) OpenLog(ctx context.Context, segment *remote.Segment, m *Manifest, position, length int64) (io.ReadCloser, error) {
	if err := m.CheckKey(); err != nil {
		return nil, fmt.Errorf("cannot read %v: %w", segment, err)
	}
	if length == -1 {
		length = m.LogSize() - position
	}
	c := &m.chunks
	switch {
	case position < 0 || length < 0 || length > m.LogSize()-position:
		return nil, fmt.Errorf("cannot read %d bytes at %d of %v, which has %d: %w",
			length, position, segment, m.LogSize(), ErrDamaged)
	case length == 0:
		return io.NopCloser(bytes.NewReader(nil)), nil
	case c.plain():
		body, _, err := s.get(ctx, segment, LogSuffix, position, length)
		return body, err
	}
	// Download the whole chunks that cover the range. Each has chunkBytes bytes of the segment's file, and c.position returns
	// where it begins in the object.
	firstChunk := position / c.chunkBytes
	lastChunk := (position + length - 1) / c.chunkBytes
	from := c.position(firstChunk)
	to := c.position(lastChunk + 1)
	body, objectKey, err := s.get(ctx, segment, LogSuffix, from, to-from)
	if err != nil {
		return nil, err
	}
	return &chunkDecoder{
		store:     s,
		manifest:  m,
		objectKey: objectKey,
		body:      body,
		buffers:   takeBuffers(c),
		position:  position,
		end:       position + length,
	}, nil
}

// chunkDecoder turns stored chunks into a range of the segment's file.
type chunkDecoder struct {
	store     *Store
	manifest  *Manifest
	objectKey string // for errors
	body      io.ReadCloser
	buffers   chunkBuffers

	position, end int64  // the range that is not decoded yet
	ready         []byte // decoded, but not read yet
	err           error
}

func (d *chunkDecoder) Read(p []byte) (int, error) {
	if len(d.ready) == 0 && d.err == nil {
		d.ready, d.err = d.next()
	}
	n := copy(p, d.ready)
	d.ready = d.ready[n:]
	return n, d.err
}

// next returns the wanted bytes of the next chunk.
func (d *chunkDecoder) next() ([]byte, error) {
	if d.position == d.end {
		return nil, io.EOF
	}
	c := &d.manifest.chunks
	i := d.position / c.chunkBytes
	chunk := d.buffers.stored[:c.storedSize(i)]
	if _, err := io.ReadFull(d.body, chunk); err != nil {
		return nil, err
	}
	chunk, err := d.manifest.key.open(chunk) // decrypts, if the segment is encrypted
	if err == nil && c.compressed {
		chunk, err = d.store.zstd.decompress(d.buffers.original, chunk)
	}
	if err == nil && int64(len(chunk)) != c.originalSize(i) {
		err = fmt.Errorf("it has %d bytes instead of %d", len(chunk), c.originalSize(i))
	}
	if err != nil {
		return nil, d.store.damaged(d.objectKey, fmt.Errorf("chunk %d: %w", i, err))
	}
	// The first and the last chunk may reach beyond the wanted range.
	start := i * c.chunkBytes
	chunk = chunk[d.position-start : min(d.end-start, int64(len(chunk)))]
	d.position += int64(len(chunk))
	return chunk, nil
}

func (d *chunkDecoder) Close() error {
	d.ready = nil
	d.err = fs.ErrClosed
	d.buffers.release()
	return d.body.Close()
}
