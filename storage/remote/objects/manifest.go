package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	maxManifestBytes = 4 << 20
	maxIndexBytes    = 256 << 20
)

// IndexKind names one of the files that are stored beside a segment's log.
type IndexKind int

// The kinds, in their order in the object.
const (
	OffsetIndex IndexKind = iota
	TimeIndex
	Snapshot
	Epochs
	TxnIndex
	indexKinds // the number of kinds
)

func (k IndexKind) String() string {
	names := [...]string{"offset index", "time index", "producer snapshot", "list of leader epochs", "transaction index"}
	return names[k]
}

// Manifest describes the objects of a segment. It is immutable.
type Manifest struct {
	chunks    chunkIndex         // chunks.overhead is what encryption adds to each chunk and index, or 0
	indexes   [indexKinds]extent // positions and sizes in the indexes object
	checksums *indexChecksums    // nil if Aiven's tiered storage plugin wrote the segment
	segment   *segmentJSON       // nil if the manifest does not describe the segment
	key       *dataKey           // decrypts the segment; the manifest stores it encrypted with one of the broker's key pairs
	keyErr    error              // set if this broker lacks that key pair, so that only the manifest can be read
}

// LogSize returns the size of the segment's file.
func (m *Manifest) LogSize() int64 { return m.chunks.fileBytes }

// IndexSize returns the size of an index, or 0 if the segment has none.
func (m *Manifest) IndexSize(kind IndexKind) int64 {
	return max(0, int64(m.indexes[kind].Size)-m.chunks.overhead)
}

// ObjectSize returns the size that the object with LogSuffix or IndexesSuffix must have.
func (m *Manifest) ObjectSize(suffix string) (size int64) {
	if suffix == LogSuffix {
		return m.chunks.position(m.chunks.count())
	}
	for _, e := range m.indexes {
		size = max(size, int64(e.Position)+int64(e.Size))
	}
	return size
}

// Alignment returns the unit, in bytes, in which Store.OpenLog downloads the file. It is 1 for a plain segment, and otherwise
// the chunk size.
func (m *Manifest) Alignment() int64 {
	if m.chunks.plain() {
		return 1
	}
	return m.chunks.chunkBytes
}

// ScratchBytes returns the memory that a reader from Store.OpenLog holds until it is closed: nothing for a plain segment, a
// chunk for an encrypted one, and two chunks and a decoder for a compressed one.
func (m *Manifest) ScratchBytes() int64 {
	if m.chunks.compressed {
		return m.chunks.bufferBytes() + zstdDecoderBytes
	}
	return m.chunks.bufferBytes()
}

// MemoryBytes estimates the memory of the manifest itself.
func (m *Manifest) MemoryBytes() int64 {
	const (
		fixedBytes    = 768
		chunkEndBytes = 4 // only compressed chunks have their ends listed
		epochBytes    = 40
		dataKeyBytes  = 1024
	)
	size := fixedBytes + chunkEndBytes*len(m.chunks.ends)
	if m.segment != nil {
		size += epochBytes * len(m.segment.Epochs)
	}
	if m.key != nil {
		size += dataKeyBytes
	}
	return int64(size)
}

// Segment returns the segment as its uploader described it, in state CopyFinished and without custom metadata. It fails if the
// manifest has no such description.
func (m *Manifest) Segment() (*remote.Segment, error) {
	segment, err := m.segment.decode() // fails if m.segment is nil
	if err != nil {
		return nil, fmt.Errorf("cannot use the manifest: %w: %v", ErrDamaged, err)
	}
	segment.Size = int32(m.LogSize())
	return segment, nil
}

// Manifest downloads and checks a segment's manifest. Only the fields Partition, ID and Start of segment must be set.
func (s *Store) Manifest(ctx context.Context, segment *remote.Segment) (*Manifest, error) {
	const toEnd = -1
	body, objectKey, err := s.get(ctx, segment, ManifestSuffix, 0, toEnd)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxManifestBytes+1)) // the extra byte lets parseManifest detect an excess
	if err != nil {
		return nil, err
	}
	m, err := s.decodeManifest(data, segment)
	if err != nil {
		return nil, s.damaged(objectKey, err)
	}
	return m, nil
}

func (s *Store) decodeManifest(data []byte, segment *remote.Segment) (*Manifest, error) {
	j, err := parseManifest(data, segment)
	if err != nil {
		return nil, err
	}
	m := &Manifest{segment: j.Segment, chunks: chunkIndex{compressed: j.Compression}}
	if m.checksums, err = readChecksums(data); err != nil {
		return nil, err
	}
	if j.Encryption != nil {
		m.chunks.overhead = sealBytes
		m.key, m.keyErr = s.keyPairs.unwrap(j.Encryption)
		if m.keyErr != nil && !errors.Is(m.keyErr, ErrUnknownKeyPair) {
			return nil, m.keyErr
		}
	}
	for kind, e := range []*extent{j.Indexes.Offset, j.Indexes.Time, j.Indexes.Snapshot, j.Indexes.Epochs, j.Indexes.Txn} {
		if e == nil && IndexKind(kind) == TxnIndex { // a segment without aborted transactions has no such index
			continue
		}
		if e == nil || !e.valid(m.chunks.overhead) {
			return nil, fmt.Errorf("it has no valid position and size of the %v", IndexKind(kind))
		}
		m.indexes[kind] = *e
	}
	return m, m.chunks.decode(j.Chunks, &s.zstd)
}

// valid reports whether the place of an index is possible. overhead is what encryption adds to an index that is not empty.
func (e *extent) valid(overhead int64) bool {
	if e.Position < 0 || e.Size > maxIndexBytes {
		return false
	}
	return e.Size == 0 || int64(e.Size) >= overhead
}

// parseManifest parses a manifest, and checks that it is the segment's own.
func parseManifest(data []byte, segment *remote.Segment) (*manifestJSON, error) {
	if len(data) > maxManifestBytes {
		return nil, fmt.Errorf("it has more than %d bytes", maxManifestBytes)
	}
	// Txn starts with an invalid value. An explicit null in the JSON resets it to nil, but a missing or damaged key leaves it
	// invalid. So damage cannot hide the aborted transactions.
	j := &manifestJSON{Indexes: indexesJSON{Txn: &extent{Position: -1, Size: -1}}}
	err := json.Unmarshal(data, j)
	switch {
	case err != nil:
		return nil, fmt.Errorf("it is not a manifest: %.200s", err.Error())
	case j.Version != manifestVersion:
		return nil, fmt.Errorf("it has the version %.20q, but only %q is supported", j.Version, manifestVersion)
	case j.Segment != nil && (j.Segment.Identity != identityOf(segment) || j.Segment.Start != segment.Start):
		return nil, errors.New("it describes another segment")
	case segment.Size != 0 && j.Chunks.FileBytes != int64(segment.Size): // 0 means that the caller does not know the size
		return nil, fmt.Errorf("it describes %d bytes, but the segment has %d", j.Chunks.FileBytes, segment.Size)
	}
	return j, nil
}
