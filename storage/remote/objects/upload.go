package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
)

// Files has the content of a segment.
type Files struct {
	Log                                      *io.SectionReader
	OffsetIndex, TimeIndex, Snapshot, Epochs []byte
	TxnIndex                                 []byte // nil if the segment has none
}

// Upload stores a segment. It returns the custom metadata (KIP-917), which the caller stores with the segment's other metadata.
// After an error, the caller removes what is left with Delete.
//
// A plain log is sent straight from its file. Otherwise the upload needs memory for one chunk. With compression it needs two chunks
// and an encoder. An S3 bucket also buffers one part of at most 8 MiB.
func (s *Store) Upload(ctx context.Context, segment *remote.Segment, files Files) (custom []byte, err error) {
	// The real custom metadata is computed at the end. This trial makes the upload fail early if that metadata would be too large.
	if _, err := s.customMetadata(segment, files.Log.Size()); err != nil {
		return nil, err
	}
	// The manifest stores the data key in encrypted form (wrapped). Without encryption, key and wrapped are nil.
	key, wrapped, err := s.keyPairs.newDataKey(s.settings.KeyPairID)
	if err != nil {
		return nil, err
	}
	ctx = bucket.WithRate(ctx, &s.uploads, s.settings.UploadBytesPerSecond)
	stem := s.settings.KeyPrefix + segmentPath(segment) + "."
	chunks, err := s.putLog(ctx, stem+LogSuffix, files.Log, key)
	if err != nil {
		return nil, err
	}
	indexes, places, sums := joinIndexes(files, key)
	manifest, err := json.Marshal(manifestJSON{
		Version:     manifestVersion,
		Chunks:      chunks.encode(&s.zstd),
		Indexes:     places,
		Compression: chunks.compressed,
		Encryption:  wrapped,
		Segment:     encodeSegment(segment),
	})
	if err != nil {
		return nil, err
	}
	manifest = appendChecksums(manifest, sums)
	// The local segment will be deleted, so the remote segment must be readable. Decoding the manifest checks that it is within
	// the limits of the code that reads it.
	if _, err := s.decodeManifest(manifest, segment); err != nil {
		return nil, fmt.Errorf("cannot upload %v, because its manifest would be unreadable: %w", segment, err)
	}
	if err := s.putBytes(ctx, stem+IndexesSuffix, indexes); err != nil {
		return nil, err
	}
	if err := s.putBytes(ctx, stem+ManifestSuffix, manifest); err != nil {
		return nil, err
	}
	logBytes := chunks.position(chunks.count())
	totalBytes := logBytes + int64(len(indexes)+len(manifest))
	return s.customMetadata(segment, totalBytes)
}

func (s *Store) putBytes(ctx context.Context, objectKey string, data []byte) error {
	size := int64(len(data))
	return s.bucket.Put(ctx, objectKey, io.NewSectionReader(bytes.NewReader(data), 0, size), size)
}

// putLog uploads the log object, and returns the index that says where each chunk is in it.
func (s *Store) putLog(ctx context.Context, objectKey string, log *io.SectionReader, key *dataKey) (*chunkIndex, error) {
	c := &chunkIndex{fileBytes: log.Size(), chunkBytes: int64(s.settings.ChunkBytes)}
	if key != nil {
		c.overhead = sealBytes
	}
	size := c.position(c.count()) // the size of the object, unless it is compressed
	compress := s.settings.Compress && log.Size() > 0
	if compress && s.settings.SkipCompressed && beginsCompressed(log) {
		compress = false // the batches are probably all compressed already
	}
	if compress {
		c.compressed = true
		c.chunkBytes = max(c.chunkBytes, log.Size()/maxChunks+1) // the index lists each compressed chunk, so their number is limited
		size = -1                                                // unknown
	}
	if c.plain() { // the new reader covers the same section as log, from its beginning
		return c, s.bucket.Put(ctx, objectKey, io.NewSectionReader(log.Outer()), size)
	}
	encoder := &chunkEncoder{log: log, chunks: c, key: key, zstd: &s.zstd, buffers: takeBuffers(c)}
	defer encoder.buffers.release()
	err := s.bucket.Put(ctx, objectKey, encoder, size) // the encoder completes c while Put reads from it
	return c, err
}

// beginsCompressed reports whether the first batch of a log is compressed. It ignores a read error, which the upload
// will report.
func beginsCompressed(log io.ReaderAt) bool {
	header := make(record.Batch, record.HeaderSize)
	if n, _ := log.ReadAt(header, 0); n < len(header) {
		return false
	}
	if header.Magic() < 2 {
		return record.Message(header).Codec() != record.None
	}
	return header.Codec() != record.None
}

// joinIndexes returns the object with the indexes, their places in it, and their checksums.
func joinIndexes(files Files, key *dataKey) (object []byte, _ indexesJSON, _ *indexChecksums) {
	var sums indexChecksums
	add := func(kind IndexKind, index []byte) *extent {
		if key != nil && len(index) > 0 {
			// seal works in place. It needs room for the nonce before the data, and capacity for the tag after it.
			roomAndIndex := append(make([]byte, nonceBytes, len(index)+sealBytes), index...)
			index = key.seal(roomAndIndex)
		}
		place := &extent{Position: int32(len(object)), Size: int32(len(index))}
		object = append(object, index...)
		sums[kind] = checksum(index)
		return place
	}
	var places indexesJSON
	places.Offset = add(OffsetIndex, files.OffsetIndex)
	places.Time = add(TimeIndex, files.TimeIndex)
	places.Snapshot = add(Snapshot, files.Snapshot)
	places.Epochs = add(Epochs, files.Epochs)
	if files.TxnIndex != nil {
		places.Txn = add(TxnIndex, files.TxnIndex)
	}
	return object, places, &sums
}
