package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

var user = remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "t"}, TopicID: protocol.TopicID{1}}

// fakeLeader leads the only metadata partition. It responds after a millisecond, with one batch at most.
type fakeLeader struct {
	t *testing.T

	mu      sync.Mutex
	batches [][]byte // by offset
	start   int64
	epoch   int32 // of all batches
	fetches int
}

func (l *fakeLeader) Send(_ context.Context, _ peer.Target, req kmsg.Request) (kmsg.Response, error) {
	time.Sleep(time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	end := int64(len(l.batches))
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		offset := map[int64]int64{earliest: l.start, latest: end}[list.Topics[0].Partitions[0].Timestamp]
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}, nil
	}
	l.fetches++
	result := kmsg.NewFetchResponseTopicPartition()
	switch p := req.(*kmsg.FetchRequest).Topics[0].Partitions[0]; {
	case p.LastFetchedEpoch >= 0 && p.LastFetchedEpoch != l.epoch:
		result.DivergingEpoch.Epoch, result.DivergingEpoch.EndOffset = 0, 0
	case p.FetchOffset < l.start || p.FetchOffset > end:
		result.ErrorCode = kerr.OffsetOutOfRange.Code
	case p.FetchOffset < end:
		result.RecordBatches = l.batches[p.FetchOffset]
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{result}}}}, nil
}

// set replaces the log.
func (l *fakeLeader) set(epoch int32, start int64, values ...[]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epoch, l.start, l.batches = epoch, start, make([][]byte, start)
	for _, value := range values {
		builder := record.NewBuilder()
		builder.Append(0, nil, value)
		batch, err := builder.Build()
		if err != nil {
			l.t.Fatal(err)
		}
		binary.BigEndian.PutUint64(batch, uint64(len(l.batches)))
		binary.BigEndian.PutUint32(batch[12:], uint32(epoch))
		l.batches = append(l.batches, batch)
	}
}

// withCatalog runs a test in a bubble, and returns the catalog's log.
func withCatalog(t *testing.T, test func(*testing.T, *Catalog, *fakeLeader)) string {
	var logged strings.Builder
	synctest.Test(t, func(t *testing.T) {
		l, view, id := &fakeLeader{t: t}, cluster.NewView(), protocol.TopicID{2}
		view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: remoteconfig.MetadataTopicName, ID: id, Partitions: []cluster.Partition{{Leader: 1}}}}})
		c := New(Config{
			View: view, Peers: l, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
			Topic: func(context.Context, protocol.TopicPartition) (protocol.TopicID, int32, error) { return id, 1, nil },
		})
		defer c.Stop(t.Context())
		test(t, c, l)
	})
	return logged.String()
}

func added(offset int64) []byte {
	return remote.Added(&remote.Segment{Partition: &user, ID: remote.SegmentID{byte(offset)}, Start: offset, End: offset, Epochs: []remote.Epoch{{}}}).Encode()
}

// syncedOffsets returns the first offsets of the segments.
func syncedOffsets(t *testing.T, c *Catalog) (offsets []int64, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	table, err := c.Sync(ctx, user)
	if err != nil {
		return nil, err
	}
	for _, s := range table.Segments() {
		offsets = append(offsets, s.Start)
	}
	return offsets, nil
}

func expectSegments(t *testing.T, c *Catalog, want ...int64) {
	t.Helper()
	if got, err := syncedOffsets(t, c); err != nil || !slices.Equal(got, want) {
		t.Fatalf("the segments begin at %v, error %v; want %v", got, err, want)
	}
}

func TestGarbageIsSkipped(t *testing.T) {
	logged := withCatalog(t, func(t *testing.T, c *Catalog, l *fakeLeader) {
		unusedType := []byte{1, 2, 0}
		l.set(0, 0, added(1), nil, []byte("garbage"), added(2)[:40], added(-3), unusedType, added(4))
		expectSegments(t, c, 1, 4)
	})
	if strings.Count(logged, "skipped a record") != 4 {
		t.Errorf("want four warnings:\n%s", logged)
	}
}

func TestLostRecordsReplaceTheTable(t *testing.T) {
	for name, lose := range map[string]func(*fakeLeader){
		"divergence":    func(l *fakeLeader) { l.set(1, 0, added(7), added(7), added(7)) },
		"shorter log":   func(l *fakeLeader) { l.set(0, 0, added(7)) },
		"a later start": func(l *fakeLeader) { l.set(0, 5, added(7)) },
	} {
		t.Run(name, func(t *testing.T) {
			logged := withCatalog(t, func(t *testing.T, c *Catalog, l *fakeLeader) {
				l.set(0, 0, added(1), added(2))
				expectSegments(t, c, 1, 2)
				lose(l)
				time.Sleep(time.Second)
				if c.Loaded(user) != nil {
					t.Error("a table counts as loaded")
				}
				expectSegments(t, c, 7)
			})
			if strings.Count(logged, "has lost records") != 1 {
				t.Errorf("want one warning:\n%s", logged)
			}
		})
	}
}

func TestDamagedBatchStopsTheLoading(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"changed": func(b []byte) []byte { b[len(b)-10]++; return b },
		"cut":     func(b []byte) []byte { return b[:len(b)-1] },
	} {
		t.Run(name, func(t *testing.T) {
			withCatalog(t, func(t *testing.T, c *Catalog, l *fakeLeader) {
				l.set(0, 0, added(1), added(2))
				l.batches[1] = damage(l.batches[1])
				if _, err := syncedOffsets(t, c); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "offset 1") || c.Loaded(user) != nil {
					t.Errorf("a part of the table is loaded, or the error lacks the offset: %v", err)
				}
				l.set(0, 0, added(1), added(2))
				expectSegments(t, c, 1, 2)
				if err := c.Stop(t.Context()); err != nil || l.fetches > 200 {
					t.Errorf("%d fetches, error %v", l.fetches, err)
				}
			})
		})
	}
}

func TestLateResponseIsIgnored(t *testing.T) {
	l, m := &fakeLeader{t: t}, newMetadataPartition(0, 0)
	l.set(0, 0, added(1), added(2))
	from, _ := m.nextFetch()
	err := errors.Join(m.apply(from, slices.Concat(l.batches...), nil), m.apply(from, l.batches[0], nil))
	if next, _ := m.nextFetch(); err != nil || next.offset != 2 {
		t.Errorf("the next fetch begins at %d, error %v", next.offset, err)
	}
}
