// Package inventory works out what a bucket has from its objects alone: the topics, the complete segments, and the segments
// that form the log of a partition. It is needed when __remote_log_metadata or a log is lost. It never changes the bucket.
//
// Package tiering defines the words of uploads, and package objects those of a segment's objects.
package inventory

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// Topic is what a bucket has under one topic id.
type Topic struct {
	Name    string
	ID      protocol.TopicID
	Uploads []*Upload // sorted by partition and first offset
}

// Upload describes one attempt to upload a segment.
type Upload struct {
	identity
	Modified time.Time // the time of the newest object, by the store's clock; copying the bucket changes it
	sizes    sizes

	// A listing leaves these nil. A later call of ReadManifests sets one of them, unless the upload has no manifest.
	Segment *remote.Segment // what the manifest says
	Damage  error           // why the upload is unusable
}

// identity has the parts of an object's key that identify its upload.
type identity struct {
	Partition remote.Partition
	ID        remote.SegmentID
	Start     int64 // the segment's first offset
}

// sizes has the sizes of an upload's objects.
type sizes struct{ log, indexes, manifest int64 }

// missing is the size of an object that does not exist.
const missing = -1

func (u *Upload) add(object objects.Listed) {
	switch object.Suffix {
	case objects.LogSuffix:
		u.sizes.log = object.Size
	case objects.IndexesSuffix:
		u.sizes.indexes = object.Size
	case objects.ManifestSuffix:
		u.sizes.manifest = object.Size
	}
	if object.Modified.After(u.Modified) {
		u.Modified = object.Modified
	}
}

// List returns the topics in a store, sorted by name and id.
func List(ctx context.Context, store *objects.Store) ([]*Topic, error) {
	uploads, err := listUploads(ctx, store, nil)
	if err != nil {
		return nil, err
	}
	var topics []*Topic
	var t *Topic
	for _, u := range uploads { // they are sorted, so those of one topic are adjacent
		if t == nil || t.Name != u.Partition.Topic || t.ID != u.Partition.TopicID {
			t = &Topic{Name: u.Partition.Topic, ID: u.Partition.TopicID}
			topics = append(topics, t)
		}
		t.Uploads = append(t.Uploads, u)
	}
	return topics, nil
}

// listUploads returns the uploads of a partition, or all if p is nil.
func listUploads(ctx context.Context, store *objects.Store, p *remote.Partition) ([]*Upload, error) {
	found := map[identity]*Upload{}
	for object, err := range store.List(ctx, p) {
		if err != nil {
			return nil, fmt.Errorf("list the remote segments: %w", err)
		}
		id := identity{Partition: object.Partition, ID: object.ID, Start: object.Start}
		if found[id] == nil {
			found[id] = &Upload{identity: id, sizes: sizes{log: missing, indexes: missing, manifest: missing}}
		}
		found[id].add(object)
	}
	return slices.SortedFunc(maps.Values(found), func(a, b *Upload) int {
		return cmp.Or(
			cmp.Compare(a.Partition.Topic, b.Partition.Topic),
			bytes.Compare(a.Partition.TopicID[:], b.Partition.TopicID[:]),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition),
			cmp.Compare(a.Start, b.Start),
			bytes.Compare(a.ID[:], b.ID[:]),
		)
	}), nil
}

// SameObjects reports whether two listings of a topic have the same objects.
func (t *Topic) SameObjects(other *Topic) bool {
	return slices.EqualFunc(t.Uploads, other.Uploads, func(a, b *Upload) bool { return a.identity == b.identity && a.sizes == b.sizes })
}
