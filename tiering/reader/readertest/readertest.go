// Package readertest is tiered storage in memory for the tests of reads: a bucket with faults, and a catalog. Package tiering
// defines the catalog's tables.
package readertest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Bucket keeps objects in memory. It has only the methods that uploads and reads need.
type Bucket struct {
	bucket.Bucket                      // nil, so the other methods panic
	Requests, Bytes, Open atomic.Int64 // count the downloads, their bytes, and the downloads that are still open

	mu      sync.Mutex
	objects map[string][]byte
	delay   time.Duration
	fault   Fault
}

// Fault returns what the bucket serves instead of an object. It must not change content.
type Fault func(key string, content []byte) ([]byte, error)

// Fail returns a fault with which every download fails.
func Fail(err error) Fault { return func(string, []byte) ([]byte, error) { return nil, err } }

// Set sets the delay and the fault of later downloads. The fault may be nil.
func (b *Bucket) Set(delay time.Duration, fault Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.delay = delay
	b.fault = fault
}

// Put implements bucket.Bucket.
func (b *Bucket) Put(_ context.Context, key string, body io.Reader, size int64) error {
	content := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // with MinRead to spare, ReadFrom does not grow the buffer
	_, err := content.ReadFrom(body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[key] = content.Bytes()
	return err
}

// GetRange implements bucket.Bucket.
func (b *Bucket) GetRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	b.Requests.Add(1)
	b.mu.Lock()
	content, found := b.objects[key]
	delay, fault := b.delay, b.fault
	b.mu.Unlock()
	err := async.Sleep(ctx, delay)
	if err == nil && fault != nil {
		content, err = fault(key, content)
	}
	if length < 0 { // up to the end of the object
		length = int64(len(content)) - position
	}
	switch {
	case err != nil: // ctx has ended, or the fault has failed the download
	case !found:
		err = bucket.ErrNotFound
	case position+length > int64(len(content)):
		err = bucket.ErrTooShort
	default:
		b.Open.Add(1)
		return &body{bucket: b, content: bytes.NewReader(content[position : position+length]), readAt: time.Now()}, nil
	}
	return nil, fmt.Errorf("get %s: %w", key, err)
}

// IdleTimeout is the pause between two reads after which the bucket ends a download.
const IdleTimeout = time.Second

type body struct {
	bucket  *Bucket
	content *bytes.Reader
	readAt  time.Time
}

func (b *body) Read(p []byte) (int, error) {
	if time.Since(b.readAt) > IdleTimeout {
		return 0, errors.New("the store has closed the connection")
	}
	b.readAt = time.Now()
	n, err := b.content.Read(p)
	b.bucket.Bytes.Add(int64(n))
	return n, err
}

func (b *body) Close() error {
	b.bucket.Open.Add(-1)
	return nil
}

// Tier is a store and its catalog. It implements reader.Catalog. Use it in a bubble of testing/synctest.
type Tier struct {
	Bucket  *Bucket
	Store   *objects.Store
	Loading atomic.Bool // a test sets it to simulate a catalog that has not loaded its tables yet

	tables   sync.Map      // from remote.Partition to *remote.Table
	segments atomic.Uint64 // counts the added segments, which gives them their ids
}

// New returns an empty Tier.
func New(t testing.TB, format remoteconfig.Objects) *Tier {
	t.Helper()
	b := &Bucket{objects: map[string][]byte{}}
	format.ChunkBytes = cmp.Or(format.ChunkBytes, 4<<20)
	store, err := objects.New(b, format, vfs.OS())
	if err != nil {
		t.Fatal(err)
	}
	return &Tier{Bucket: b, Store: store}
}

// Settings returns Kafka's defaults for reads.
func Settings() *remoteconfig.Config {
	return &remoteconfig.Config{
		FetchWait:  500 * time.Millisecond,
		FetchQuota: remoteconfig.Quota{BytesPerSecond: math.MaxInt64, Samples: 11, SampleTime: time.Second},
	}
}

// TableOf returns the table of a partition.
func (r *Tier) TableOf(p remote.Partition) *remote.Table {
	table, ok := r.tables.Load(p)
	if !ok {
		table, _ = r.tables.LoadOrStore(p, remote.NewTable(p))
	}
	return table.(*remote.Table)
}

// Table implements reader.Catalog. It is TableOf, but first waits until Loading is false.
func (r *Tier) Table(ctx context.Context, p remote.Partition) (*remote.Table, error) {
	for r.Loading.Load() {
		if err := async.Sleep(ctx, 10*time.Millisecond); err != nil {
			return nil, err
		}
	}
	return r.TableOf(p), nil
}

// Sync implements reader.Catalog. It is the same as Table, because these tables are always up to date.
func (r *Tier) Sync(ctx context.Context, p remote.Partition) (*remote.Table, error) {
	return r.Table(ctx, p)
}

// Offload uploads the rolled segments of a tiered log, and applies its local retention.
func (r *Tier) Offload(t testing.TB, tp protocol.TopicPartition, log *commitlog.Log) {
	t.Helper()
	p := remote.Partition{TopicPartition: tp, TopicID: log.Metadata.TopicID()}
	for {
		f, err := log.Tier.Open(log.Tier.Uploaded() + 1)
		if err != nil {
			t.Fatal(err)
		}
		if f == nil { // no further segment is ready to be uploaded
			break
		}
		s := &remote.Segment{
			Partition:    &p,
			Start:        f.Base,
			End:          f.Next - 1,
			MaxTimestamp: f.MaxTimestamp,
			Epochs:       log.Tier.Lineage().Between(f.Base, f.Next-1),
		}
		r.Add(t, s, objects.Files{
			Log:         f.Log,
			OffsetIndex: f.OffsetIndex,
			TimeIndex:   f.TimeIndex,
			Snapshot:    f.Snapshot,
			Epochs:      f.Epochs,
			TxnIndex:    f.TxnIndex,
		})
		f.Release()
		log.Tier.SetUploaded(s.End, s.Epochs[len(s.Epochs)-1].Epoch)
	}
	if _, err := log.Retention.DeleteExpired(time.Now()); err != nil {
		t.Fatal(err)
	}
}

// Add uploads a segment, and adds it to the partition's table as finished. It sets the segment's id and size.
func (r *Tier) Add(t testing.TB, s *remote.Segment, files objects.Files) {
	t.Helper()
	binary.BigEndian.PutUint64(s.ID[:], r.segments.Add(1))
	s.Size = int32(files.Log.Size())
	if _, err := r.Store.Upload(context.Background(), s, files); err != nil {
		t.Fatal(err)
	}
	table := r.TableOf(*s.Partition)
	table.Apply(remote.Added(s))
	const brokerID, timestampMS = 1, 0
	table.Apply(remote.Updated(s, remote.CopyFinished, brokerID, timestampMS))
}

// Topic returns the settings of a topic that keeps only its active segment on the disk.
func Topic(segmentBytes int) map[string]string {
	return map[string]string{
		remoteconfig.TopicEnable: "true",
		"segment.bytes":          strconv.Itoa(segmentBytes),
		"local.retention.bytes":  "1",
		"retention.ms":           "-1",
	}
}
