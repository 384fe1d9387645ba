package inventory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var partition = remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "t"}, TopicID: protocol.TopicID{1}}

// hookedBucket calls a function before each read.
type hookedBucket struct {
	bucket.Bucket
	before func() error
}

func (b hookedBucket) GetRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := b.before(); err != nil {
		return nil, err
	}
	return b.Bucket.GetRange(ctx, key, position, length)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// history has the first offset of each leader epoch.
type history map[int32]int64

// uploaded is a segment that a leader with a certain history has uploaded.
type uploaded struct {
	start, end  int64
	history     history
	badSnapshot bool
}

func newStore(t *testing.T, beforeRead func() error, segments []uploaded) *objects.Store {
	disk := vfstest.NewMem()
	must(t, disk.MkdirAll("/bucket", 0o700))
	b, err := bucket.Open(remoteconfig.Store{Folder: "/bucket"}, bucket.Env{FS: disk})
	must(t, err)
	store, err := objects.New(hookedBucket{b, beforeRead}, remoteconfig.Objects{ChunkBytes: 1024}, disk)
	must(t, err)
	for i, c := range segments {
		files := objects.Files{Log: io.NewSectionReader(bytes.NewReader(make([]byte, 100)), 0, 100), Snapshot: producerstate.New(time.Hour).Encode()}
		if c.badSnapshot {
			files.Snapshot[3]++
		}
		lineage := remote.Lineage{End: c.end + 1}
		files.Epochs = fmt.Appendf(nil, "0\n%d\n", len(c.history))
		for _, epoch := range slices.Sorted(maps.Keys(c.history)) {
			lineage.Epochs = append(lineage.Epochs, remote.Epoch{Epoch: epoch, Start: c.history[epoch]})
			files.Epochs = fmt.Appendf(files.Epochs, "%d %d\n", epoch, c.history[epoch])
		}
		s := &remote.Segment{Partition: &partition, ID: remote.SegmentID{1, byte(i)}, Start: c.start, End: c.end, Size: 100, Epochs: lineage.Between(c.start, c.end)}
		s.EventTimestamp = int64(i + 1)
		_, err := store.Upload(t.Context(), s, files)
		must(t, err)
	}
	return store
}

func TestLogs(t *testing.T) {
	first := history{0: 0}
	for name, c := range map[string]struct {
		segments []uploaded
		want     string
	}{
		"overlaps":                    {[]uploaded{{0, 49, first, false}, {10, 19, first, false}, {40, 69, history{0: 0, 1: 60}, false}}, "0-70 epoch 1"},
		"a gap of one offset":         {[]uploaded{{0, 8, first, false}, {10, 19, first, false}}, "10-20 epoch 0 below-gap@0"},
		"an unclean election":         {[]uploaded{{0, 49, first, false}, {50, 99, first, false}, {30, 39, history{0: 0, 2: 30}, false}}, "0-40 epoch 2 diverged@50"},
		"foreign records fill no gap": {[]uploaded{{0, 49, first, false}, {40, 59, history{0: 0, 2: 30}, false}}, "40-60 epoch 2 below-gap@0"},
		"a foreign epoch between":     {[]uploaded{{0, 9, first, false}, {10, 99, history{0: 0, 1: 10}, false}, {10, 29, history{0: 0, 2: 20}, false}}, "0-30 epoch 2 diverged@10"},
		"DeleteRecords":               {[]uploaded{{0, 9, first, false}, {10, 19, first, false}, {20, 29, history{0: 15}, false}}, "15-30 epoch 0 deleted@0"},
		"a damaged last snapshot":     {[]uploaded{{0, 9, first, false}, {10, 19, history{0: 0, 3: 15}, true}}, "0-10 epoch 3 unreadable@10"},
		"nothing usable":              {[]uploaded{{5, 9, first, true}}, "0-0 epoch 0 unreadable@5"},
	} {
		store := newStore(t, func() error { return nil }, c.segments)
		topics, err := List(t.Context(), store)
		must(t, err)
		must(t, ReadManifests(t.Context(), store, topics[0].Uploads))
		logs, err := Logs(t.Context(), store, topics[0].Uploads)
		must(t, err)
		l := logs[partition]
		got := fmt.Sprintf("%d-%d epoch %d", l.Start, l.Next, l.HighestEpoch)
		for reason, uploads := range l.Skipped {
			for _, u := range uploads {
				got += fmt.Sprintf(" %s@%d", reason, u.Start)
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestSlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all []uploaded
		for offset := range int64(3 * parallelReads) {
			all = append(all, uploaded{start: offset, end: offset, history: history{0: 0}})
		}
		store := newStore(t, func() error { time.Sleep(time.Second); return nil }, all)
		began := time.Now()
		segments, err := Segments(t.Context(), store, &partition)
		if took := time.Since(began); err != nil || len(segments) != len(all) || took != 3*time.Second {
			t.Errorf("%d segments in %v, %v", len(segments), took, err)
		}
	})
}

func TestFailingStoreIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errAway := errors.New("the store is away")
		var reads atomic.Int32
		store := newStore(t, func() error {
			if reads.Add(1) <= 6 {
				return errAway
			}
			return nil
		}, []uploaded{{history: history{0: 0}}})
		if _, err := Segments(t.Context(), store, &partition); !errors.Is(err, errAway) {
			t.Errorf("a lasting failure: %v", err)
		}
		if segments, err := Segments(t.Context(), store, &partition); err != nil || len(segments) != 1 {
			t.Errorf("a short failure: %d segments, %v", len(segments), err)
		}
	})
}

// The later upload knows of DeleteRecords. A copy of the bucket has given the earlier one the newer objects.
func TestLastUploadIsFoundByItsManifest(t *testing.T) {
	store := newStore(t, func() error { return nil }, []uploaded{{0, 9, history{0: 0}, false}, {0, 9, history{0: 5}, false}})
	topics, err := List(t.Context(), store)
	must(t, err)
	uploads := topics[0].Uploads
	uploads[0].Modified = uploads[1].Modified.Add(time.Hour)
	must(t, ReadManifests(t.Context(), store, uploads))
	logs, err := Logs(t.Context(), store, uploads)
	must(t, err)
	if start := logs[partition].Start; start != 5 {
		t.Errorf("the log begins at %d", start)
	}
}
