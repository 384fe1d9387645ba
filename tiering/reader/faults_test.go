package reader

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/tiering/reader/readertest"
)

func TestFailuresAreReportedAndRetried(t *testing.T) {
	for name, tt := range map[string]struct {
		fault readertest.Fault
		cause string
	}{
		"away":         {readertest.Fail(errors.New("connection refused")), tierstatus.Unavailable},
		"denied":       {readertest.Fail(bucket.ErrDenied), tierstatus.Denied},
		"missing":      {readertest.Fail(bucket.ErrNotFound), tierstatus.Missing},
		"cut":          {change(".log", func(b []byte) []byte { return b[:len(b)-1] }), tierstatus.Damaged},
		"damaged":      {change(".log", flip(100, 1)), tierstatus.Damaged},
		"bad manifest": {change("manifest", flip(0, 1)), tierstatus.Damaged},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, plain, 0, func(w *world) {
				c := newContent(10, 100)
				log := w.upload(0, c, 10)
				w.Bucket.Set(0, tt.fault)
				for i := range 1000 {
					if _, err := w.reader.Read(log, from(0)); err == nil || errors.Is(err, replica.ErrDownloading) != (i == 0) {
						w.Fatalf("read %d has the error %v", i, err)
					}
					time.Sleep(10 * time.Millisecond)
				}
				if n := w.Bucket.Requests.Load(); n > 20 {
					w.Errorf("%d requests in 10 s", n)
				}
				if f := w.reader.Failure(log.Partition, 0); f == nil || f.Cause != tt.cause || !strings.Contains(f.Error, "/0/00000000000000000000-") {
					w.Errorf("the failure is %+v", f)
				}
				if lines := w.lines.String(); strings.Count(lines, "\n") != 1 || !strings.Contains(lines, "cause="+tt.cause) {
					w.Errorf("the log is %s", lines)
				}
				w.Bucket.Set(0, nil)
				time.Sleep(maxPause)
				w.mustConsume(log, c, 0, 10)
				if synctest.Wait(); w.reader.Failure(log.Partition, 0) != nil {
					w.Error("the failure has not ended")
				}
			})
		})
	}
}

func TestEachDamagedBitIsNoticed(t *testing.T) {
	c := newContent(6, 1)
	s := &remote.Segment{End: 5, Size: int32(len(c.data)), Epochs: []remote.Epoch{{}}}
	for bit := range 8 * len(c.data) {
		if at, err := check(s, flip(bit/8, 1<<(bit%8))(bytes.Clone(c.data))); err == nil || at.position > int64(bit/8) {
			t.Fatalf("with a wrong bit in byte %d, %d bytes pass: %v", bit/8, at.position, err)
		}
	}
	if at, err := check(s, c.data); err != nil || at.offset != 6 {
		t.Errorf("the intact segment passes up to %v: %v", at, err)
	}
}

// check checks a small segment whose bytes arrive in pieces, and lie in two pages.
func check(s *remote.Segment, data []byte) (at mark, err error) {
	const inFirst = 100
	b := buffer{base: inFirst - pageSize, pages: []*page{new(page), new(page)}}
	copy(b.pages[1][:], data[copy(b.pages[0][pageSize-inFirst:], data):])
	c := checker{segment: s}
	for filled := 0; filled < len(data) && err == nil; {
		filled = min(filled+7, len(data))
		_, err = c.advance(&b, int64(filled), nil)
	}
	return c.checkedEnd, err
}

func FuzzSegment(f *testing.F) {
	eachKafkaFile(f, "bucket", func(name string, data []byte) {
		if strings.Contains(name, "/0/00000000000000000") && !strings.HasSuffix(name, "manifest") {
			f.Add(data)
		}
	})
	f.Fuzz(func(t *testing.T, data []byte) {
		data = data[:min(len(data), pageSize)]
		at, err := check(&remote.Segment{End: 1000, Size: int32(len(data)), Epochs: []remote.Epoch{{}}}, data)
		if (err == nil) != (at.position == int64(len(data))) {
			t.Errorf("%d of %d bytes pass: %v", at.position, len(data), err)
		}
		if position := parseOffsetIndex(data, mib).positionBelow(500); position < 0 || position >= mib {
			t.Errorf("the position is %d", position)
		}
		(&timeSearch{timestamp: math.MaxInt64, upTo: 1000}).chooseHint(data, 0)
		commitlog.ParseTxnIndex(data, 0, 1000)
	})
}

func TestWrongIndexesSkipNothing(t *testing.T) {
	const batches = 40
	c := newContent(batches, 16*kib)
	for name, shift := range map[string]int32{"later batch": 5 * int32(c.batchSize), "inside of a batch": 3, "after the end": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			bubble(t, plain, 0, func(w *world) {
				log := w.upload(0, c, batches)
				w.Bucket.Set(delay, change(".indexes", func(b []byte) []byte {
					for i := range batches {
						position, offset := b[i*offsetEntrySize+4:], b[batches*offsetEntrySize+i*timeEntrySize+8:]
						wire.PutInt32(position, wire.Int32(position)+shift)
						wire.PutInt32(offset, wire.Int32(offset)+5)
					}
					return b
				}))
				w.mustConsume(log, c, 20, batches)
				if found, err := w.reader.OffsetForTimestamp(w.Context(), log, 1025, 0); err != nil || found.Offset != 25 {
					w.Errorf("found %+v: %v", found, err)
				}
			})
		})
	}
}

func TestReadsWaitForTheCatalog(t *testing.T) {
	bubble(t, plain, 0, func(w *world) {
		c := newContent(10, 100)
		log := w.upload(0, c, 10)
		w.Loading.Store(true)
		time.AfterFunc(catalogTimeout+5*time.Second, func() { w.Loading.Store(false) })
		if _, err := w.consume(log, c, 0, 10); err == nil || w.reader.Failure(log.Partition, 0).Cause != tierstatus.Metadata {
			w.Errorf("the error is %v", err)
		}
		time.Sleep(maxPause)
		w.mustConsume(log, c, 0, 10)
	})
}

func TestOtherHistoriesDoNotHitTheCache(t *testing.T) {
	bubble(t, plain, 0, func(w *world) {
		old, fresh := newContent(10, 100), newContent(10, 200)
		log := w.upload(0, old, 10)
		w.mustConsume(log, old, 0, 10)

		recreated := log
		recreated.Partition.TopicID = protocol.TopicID{2}
		w.addSegment(recreated, fresh, 0, 10)
		w.mustConsume(recreated, fresh, 0, 10)

		log.Lineage.Epochs = []remote.Epoch{{}, {Epoch: 1, Start: 6}} // an unclean election
		if at, err := w.consume(log, old, 0, 10); at != 6 || !errors.Is(err, errNoSegment) {
			w.Errorf("the read has ended at %d: %v", at, err)
		}
		for offset := range fresh.end() {
			record.Batch(fresh.between(offset, offset+1)).SetLeaderEpoch(1)
		}
		w.addSegment(log, fresh, 6, 10)
		w.mustConsume(log, fresh, 6, 10)
	})
}
