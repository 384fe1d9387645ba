// Package objects stores log segments in a bucket, in the format of Aiven's tiered storage plugin for Kafka.
//
// A segment is three objects. The log object has the segment's file. The indexes object has the other files, one after the
// other. The manifest, in JSON, says where each chunk and each index is. It is uploaded last and deleted first, so a segment
// with a manifest is complete.
//
// The segment's file is cut into chunks, which may be compressed, and encrypted (sealed) with a data key of the segment's own.
// A segment with neither is plain.
package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	defaultChunkBytes     = 4 << 20
	defaultMaxCustomBytes = 128 // of Kafka's custom metadata, which a store may add to its record of a segment
)

// ErrDamaged means that an object is not what its manifest or its key says, or that it cannot be decrypted.
var ErrDamaged = errors.New("the object is damaged or cannot be decoded")

// Cause returns the cause of a store's error, as package tierstatus names it.
func Cause(err error) string {
	switch {
	case errors.Is(err, bucket.ErrSource): // the local file to upload cannot be read
		return tierstatus.Disk
	case errors.Is(err, bucket.ErrDenied):
		return tierstatus.Denied
	case errors.Is(err, bucket.ErrNotFound):
		return tierstatus.Missing
	case errors.Is(err, ErrDamaged), errors.Is(err, bucket.ErrTooShort):
		return tierstatus.Damaged
	}
	return tierstatus.Unavailable
}

// Store keeps segments in a bucket. Any goroutine may call its methods.
type Store struct {
	bucket   bucket.Bucket
	settings remoteconfig.Objects
	keyPairs keyPairs
	uploads  budget.Rate // limits the bytes per second of all uploads
	zstd     zstdPool
}

// New checks the settings, and reads the key pairs for encryption from their files.
func New(b bucket.Bucket, settings remoteconfig.Objects, fsys vfs.FS) (*Store, error) {
	settings.ChunkBytes = cmp.Or(settings.ChunkBytes, defaultChunkBytes)
	settings.MaxCustomBytes = cmp.Or(settings.MaxCustomBytes, defaultMaxCustomBytes)
	transforms := settings.Compress || settings.KeyPairID != "" // chunks are compressed or encrypted
	if settings.ChunkBytes < 0 || (transforms && settings.ChunkBytes > maxChunkBytes) {
		return nil, fmt.Errorf("chunk.size is %d, but a compressed or encrypted chunk must have 1 to %d bytes",
			settings.ChunkBytes, maxChunkBytes)
	}
	for _, field := range settings.CustomFields {
		if !slices.Contains(customFields[:], field) {
			return nil, fmt.Errorf("custom.metadata.fields.include has %q, which is not one of %v", field, customFields)
		}
	}
	pairs, err := readKeyPairs(settings, fsys)
	if err != nil {
		return nil, err
	}
	return &Store{bucket: b, settings: settings, keyPairs: pairs}, nil
}

// Bucket returns the bucket.
func (s *Store) Bucket() bucket.Bucket { return s.bucket }

// KeyPrefix returns what the keys of new objects begin with.
func (s *Store) KeyPrefix() string { return s.settings.KeyPrefix }

func (s *Store) damaged(key string, cause error) error {
	return fmt.Errorf("cannot read %v/%s: %w: %v", s.bucket, key, ErrDamaged, cause)
}

// Delete removes the objects of a segment. Unless the segment's state is CopyFinished, Delete also aborts its unfinished uploads.
func (s *Store) Delete(ctx context.Context, segment *remote.Segment) error {
	stem, err := s.stem(segment)
	if err != nil {
		return err
	}
	keys := []string{stem + ManifestSuffix, stem + IndexesSuffix, stem + LogSuffix}
	if err := s.bucket.Delete(ctx, keys...); err != nil {
		return err
	}
	if segment.State == remote.CopyFinished {
		return nil // all its uploads have finished
	}
	return s.abortUploads(ctx, keys...) // one call for the stem would not do, because MinIO finds uploads only by their whole keys
}

// abortUploads removes unfinished uploads. It is no error if the store refuses: listing uploads needs a permission of its
// own, and some stores do not support it. Retention must be able to delete segments there too.
func (s *Store) abortUploads(ctx context.Context, prefixes ...string) error {
	for _, prefix := range prefixes {
		err := s.bucket.AbortUploads(ctx, prefix)
		refused := errors.Is(err, bucket.ErrDenied) || errors.Is(err, errors.ErrUnsupported)
		if err != nil && !refused {
			return err
		}
	}
	return nil
}

// DeleteTopic removes all segments and unfinished uploads of a topic below the current key prefix.
func (s *Store) DeleteTopic(ctx context.Context, topic string, id protocol.TopicID) error {
	prefix := s.settings.KeyPrefix + topicPath(topic, id)
	if err := s.abortUploads(ctx, prefix); err != nil {
		return err
	}
	// Delete the manifests first, so that a segment with a manifest is always complete.
	if err := s.deleteListed(ctx, prefix, ManifestSuffix); err != nil {
		return err
	}
	return s.deleteListed(ctx, prefix, ManifestSuffix, IndexesSuffix, LogSuffix)
}

// deleteListed deletes the objects below a prefix that have one of the suffixes.
func (s *Store) deleteListed(ctx context.Context, prefix string, suffixes ...string) error {
	for object, err := range s.list(ctx, prefix) {
		if err != nil {
			return err
		}
		if !slices.Contains(suffixes, object.Suffix) {
			continue
		}
		if err := s.bucket.Delete(ctx, object.Key); err != nil {
			return err
		}
	}
	return nil
}

// HasTopic reports whether the store has an object of a topic.
func (s *Store) HasTopic(ctx context.Context, topic string, id protocol.TopicID) (bool, error) {
	for _, err := range s.list(ctx, s.settings.KeyPrefix+topicPath(topic, id)) {
		return err == nil, err // the first result decides
	}
	return false, nil
}

// List yields the objects of a partition, or of all partitions for nil. It skips keys that are not those of segments,
// and ends after an error.
func (s *Store) List(ctx context.Context, partition *remote.Partition) iter.Seq2[Listed, error] {
	if partition == nil {
		return s.list(ctx, s.settings.KeyPrefix)
	}
	return s.list(ctx, s.settings.KeyPrefix+partitionPath(partition))
}

func (s *Store) list(ctx context.Context, prefix string) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		for object, err := range s.bucket.List(ctx, prefix) {
			if err != nil {
				yield(Listed{}, err)
				return
			}
			listed, ok := parseKey(s.settings.KeyPrefix, object.Key)
			listed.Size = object.Size
			listed.Modified = object.Modified
			if !ok || !strings.HasPrefix(object.Key, prefix) {
				continue
			}
			if !yield(listed, nil) {
				return
			}
		}
	}
}
