package cleaner

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const hour = 3_600_000 // ms

func compacted(change func(*config.Topic)) *config.Topic {
	return topic(func(c *config.Topic) {
		c.Compact = true
		c.SegmentBytes = 500
		c.MinCleanableDirtyRatio = 0.5
		c.DeleteRetentionMS = 24 * hour
		c.MaxCompactionLagMS = math.MaxInt64
		if change != nil {
			change(c)
		}
	})
}

func openLog(t testing.TB, fsys vfs.FS, name string, cfg *config.Topic) *commitlog.Log {
	t.Helper()
	log, err := commitlog.Open(commitlog.Options{
		FS: fsys, Dir: "/data/" + name + "-0", Partition: protocol.TopicPartition{Topic: name}, Config: cfg,
		Files: commitlog.NewFileCache(20), ProducerIDExpiration: time.Hour, CleanedOffset: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(log.Abandon)
	return log
}

func put(t testing.TB, log *commitlog.Log, b record.Batch) {
	t.Helper()
	if _, err := log.AppendAsLeader(b, 0, record.Coordinator); err != nil {
		t.Fatal(err)
	}
	log.AdvanceHighWatermark(log.EndOffset())
}

// one returns a batch with one record. Without a value it is a tombstone.
func one(t testing.TB, key, value string) record.Batch {
	t.Helper()
	return build(t, record.NewBuilder(), key, value)
}

// appendRecord adds a record. Without a value it is a tombstone.
func appendRecord(b *record.Builder, key, value string) {
	var v []byte
	if value != "" {
		v = []byte(value)
	}
	b.Append(time.Now().UnixMilli(), []byte(key), v)
}

func build(t testing.TB, b *record.Builder, key, value string) record.Batch {
	t.Helper()
	appendRecord(b, key, value)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// fill begins another segment. The records that it appends have keys of their own.
func fill(t testing.TB, log *commitlog.Log) {
	t.Helper()
	segments := len(log.Sealed())
	for len(log.Sealed()) == segments {
		put(t, log, one(t, fmt.Sprintf("fill-%d", log.EndOffset()), strings.Repeat(".", 100)))
	}
}

// shown returns the content of a log, without the records of fill.
func shown(t testing.TB, log *commitlog.Log) string {
	t.Helper()
	_, records, err := readAll(log)
	if err != nil {
		t.Fatal(err)
	}
	var text []string
	for _, r := range records {
		if !bytes.HasPrefix(r.key, []byte("fill")) {
			text = append(text, fmt.Sprintf("%d:%s=%s", r.offset, r.key, r.value))
		}
	}
	return strings.Join(text, " ")
}

func settings(change ...func(*config.Cleaner)) func() config.Cleaner {
	c := config.Cleaner{
		Enable: true, Threads: 1, DedupeBytes: 1 << 20, DedupeLoadFactor: 0.9, IOBytes: 1 << 19,
		BytesPerSecond: math.MaxFloat64, Backoff: 15 * time.Second,
	}
	for _, f := range change {
		f(&c)
	}
	return func() config.Cleaner { return c }
}

func newCleaner(cfg Config, logger *slog.Logger, logs ...*commitlog.Log) *Cleaner {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Compaction == nil {
		cfg.Compaction = settings()
	}
	return New(cfg, all(logs...), logger)
}

func compactOnce(t testing.TB, c *Cleaner) {
	t.Helper()
	if !c.CompactNext(t.Context()) {
		t.Fatal("no log was compacted")
	}
}

func TestCompaction(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
	for _, kv := range []string{"a1", "b1", "a2", "c1", "b2", "a3"} {
		put(t, log, one(t, kv[:1], kv))
	}
	fill(t, log)
	put(t, log, one(t, "a", "a4")) // in the active segment
	end := log.Sealed()[len(log.Sealed())-1].NextOffset
	var told []int64
	c := newCleaner(Config{OnCleaned: func(l *commitlog.Log) error { told = append(told, l.Compactor.CleanedOffset()); return nil }}, nil, log)
	if got := log.Compactor.CleanedOffset(); got != -1 {
		t.Errorf("a new log is compacted up to %d, want -1", got)
	}
	compactOnce(t, c)
	if got, want := shown(t, log), fmt.Sprintf("3:c=c1 4:b=b2 5:a=a3 %d:a=a4", log.EndOffset()-1); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
	if !slices.Equal(told, []int64{end}) || log.Compactor.CleanedOffset() != end {
		t.Errorf("cleaned up to %v, %d; want %d", told, log.Compactor.CleanedOffset(), end)
	}
	if c.Status().DirtiestRatio != 1 {
		t.Errorf("status %+v, want a ratio of 1", c.Status())
	}
	if c.CompactNext(t.Context()) || c.Status().DirtiestRatio != 0 {
		t.Errorf("a compacted log was compacted again, or has the ratio %v instead of 0", c.Status().DirtiestRatio)
	}
	// Records that were superseded meanwhile are removed by the next compaction, which also
	// reads the clean part.
	fill(t, log)
	compactOnce(t, c)
	if got := shown(t, log); !strings.HasPrefix(got, "3:c=c1 4:b=b2 ") || strings.Contains(got, "a3") || !strings.HasSuffix(got, "a=a4") {
		t.Errorf("the log has %s, want only the last record of each key", got)
	}
}

// Compaction excludes the active segment, unstable records, and records that are too young.
func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
		limit := func() int64 {
			t.Helper()
			c, err := examine(log, time.Now(), slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			return c.limit
		}
		if limit() != 0 {
			t.Errorf("an empty log can be compacted up to %d, want 0", limit())
		}
		for range 4 {
			fill(t, log)
			time.Sleep(time.Hour)
		}
		sealed := log.Sealed()
		if got := limit(); got != sealed[3].NextOffset {
			t.Errorf("the log can be compacted up to %d, want the active segment at %d", got, sealed[3].NextOffset)
		}
		log.SetConfig(compacted(func(c *config.Topic) { c.MinCompactionLagMS = 2*hour + 1 }))
		if got := limit(); got != sealed[2].BaseOffset {
			t.Errorf("with a lag the log can be compacted up to %d, want the first young segment at %d", got, sealed[2].BaseOffset)
		}
		log.SetConfig(compacted(nil))
		log.SetHighWatermark(sealed[1].BaseOffset + 1)
		if got := limit(); got != sealed[1].BaseOffset {
			t.Errorf("with high watermark %d the log can be compacted up to %d, want the segment at %d", log.HighWatermark(), got, sealed[1].BaseOffset)
		}
		log.AdvanceHighWatermark(log.EndOffset())
		open := record.NewBuilder().SetProducer(5, 0, 0).SetTransactional(true)
		put(t, log, build(t, open, "k", "v"))
		from := log.EndOffset() - 1
		fill(t, log)
		fill(t, log)
		if got := limit(); got > from {
			t.Errorf("the log can be compacted up to %d, want at most the open transaction at %d", got, from)
		}
	})
}

func TestWhenALogIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0.5 }))
		c := newCleaner(Config{}, nil, log)
		for range 3 {
			fill(t, log)
		}
		compactOnce(t, c)
		fill(t, log)
		if c.CompactNext(t.Context()) {
			t.Errorf("a log with the ratio %v was compacted", c.Status().DirtiestRatio)
		}
		fill(t, log)
		fill(t, log)
		fill(t, log)
		compactOnce(t, c)

		log.SetConfig(compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio, c.MaxCompactionLagMS = 1, hour }))
		fill(t, log)
		if c.CompactNext(t.Context()) {
			t.Error("a log was compacted before max.compaction.lag.ms had passed")
		}
		time.Sleep(time.Hour + time.Second)
		compactOnce(t, c)

		plain := openLog(t, vfstest.NewMem(), "plain", topic(func(c *config.Topic) { c.Delete = true }))
		fill(t, plain)
		fill(t, plain)
		if newCleaner(Config{}, nil, plain).CompactNext(t.Context()) {
			t.Error("a log without the policy compact was compacted")
		}
	})
}

func TestTheDirtiestLogComesFirst(t *testing.T) {
	logs := map[string]*commitlog.Log{}
	for name, clean := range map[string]int{"some": 3, "more": 2, "most": 1} {
		logs[name] = openLog(t, vfstest.NewMem(), name, compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0 }))
		for range clean {
			fill(t, logs[name])
		}
		compactOnce(t, newCleaner(Config{}, nil, logs[name]))
		fill(t, logs[name])
	}
	var order []string
	c := newCleaner(Config{OnCleaned: func(l *commitlog.Log) error { order = append(order, l.Partition().Topic); return nil }}, nil, logs["some"], logs["most"], logs["more"])
	for c.CompactNext(t.Context()) {
	}
	if got := strings.Join(order, " "); got != "most more some" {
		t.Errorf("order %s, want most more some", got)
	}
}

// A tombstone stays for delete.retention.ms after the first compaction that finds it. If the
// cleaned offset in the checkpoint cannot be right, compaction starts from the beginning.
func TestTombstones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0 }))
		c := newCleaner(Config{}, nil, log)
		put(t, log, one(t, "a", "a1"))
		put(t, log, one(t, "a", ""))
		put(t, log, one(t, "b", "b1"))
		fill(t, log)
		met := time.Now().UnixMilli()
		compactOnce(t, c)
		if got := shown(t, log); got != "1:a= 2:b=b1" {
			t.Errorf("after the first compaction the log has %s, want both records", got)
		}
		batches, _, err := readAll(log)
		if err != nil {
			t.Fatal(err)
		}
		if ms, has := batches[0].DeleteHorizon(); !has || ms != met+24*hour || batches[0].BaseOffset() != 1 {
			t.Errorf("horizon %d, %v; want %d", ms, has, met+24*hour)
		}
		if _, has := batches[1].DeleteHorizon(); has {
			t.Error("a batch without tombstones has a delete horizon")
		}
		time.Sleep(23 * time.Hour)
		fill(t, log)
		compactOnce(t, c)
		if got := shown(t, log); got != "1:a= 2:b=b1" {
			t.Errorf("before the horizon the log has %s, want the tombstone, too", got)
		}
		time.Sleep(time.Hour)
		fill(t, log)
		compactOnce(t, c)
		if got := shown(t, log); got != "2:b=b1" {
			t.Errorf("after the horizon the log has %s, want 2:b=b1", got)
		}
	})
}

// Aborted records are removed at once. Markers are removed after their data and
// delete.retention.ms.
func TestTransactionsAreCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0 }))
		c := newCleaner(Config{}, nil, log)
		sequence := map[int64]int32{}
		send := func(producer int64, key, value string) {
			put(t, log, build(t, record.NewBuilder().SetProducer(producer, 0, sequence[producer]).SetTransactional(true), key, value))
			sequence[producer]++
		}
		end := func(producer int64, commit bool) {
			put(t, log, record.EndTxnMarker(producer, 0, 0, commit, time.Now().UnixMilli()))
		}
		put(t, log, one(t, "a", "a1"))
		send(1, "a", "aborted") // 1
		send(2, "b", "b1")      // 2
		end(1, false)           // 3
		end(2, true)            // 4
		send(1, "c", "c1")      // 5
		send(2, "d", "d1")      // 6
		end(1, true)            // 7
		end(2, true)            // 8
		fill(t, log)
		markers := func() (offsets []int64) {
			t.Helper()
			batches, _, err := readAll(log)
			if err != nil {
				t.Fatal(err)
			}
			for _, b := range batches {
				if b.IsControl() {
					offsets = append(offsets, b.BaseOffset())
				}
			}
			return offsets
		}
		aborted := func() int {
			t.Helper()
			txns, err := log.Reader.AbortedTransactions(0, log.EndOffset())
			if err != nil {
				t.Fatal(err)
			}
			return len(txns)
		}
		compactOnce(t, c)
		if got := fmt.Sprint(markers()); strings.Contains(shown(t, log), "aborted") || !strings.HasPrefix(shown(t, log), "0:a=a1 2:b=b1") || got != "[3 4 7 8]" || aborted() != 1 {
			t.Errorf("after the first compaction the log has %s, markers %s and %d aborted transactions; want no aborted record, all markers and 1", shown(t, log), got, aborted())
		}
		fill(t, log)
		compactOnce(t, c)
		if got := fmt.Sprint(markers()); got != "[3 4 7 8]" || aborted() != 0 {
			t.Errorf("after the second compaction the log has the markers %s and %d aborted transactions, want all markers and 0", got, aborted())
		}
		time.Sleep(25 * time.Hour)
		fill(t, log)
		compactOnce(t, c)
		if got := fmt.Sprint(markers()); got != "[4 7 8]" {
			t.Errorf("after the horizon the log has the markers %s, want [4 7 8]", got)
		}
		// A marker stays as long as there is data before it.
		put(t, log, one(t, "b", "b2"))
		fill(t, log)
		compactOnce(t, c) // the data of the marker at 4 go
		fill(t, log)
		compactOnce(t, c) // it gets a horizon
		time.Sleep(25 * time.Hour)
		fill(t, log)
		compactOnce(t, c)
		if got := fmt.Sprint(markers()); got != "[7 8]" {
			t.Errorf("without the transaction's data the log has the markers %s, want [7 8]", got)
		}
		if log.LastStableOffset() != log.EndOffset() {
			t.Errorf("last stable offset %d, want the end, %d", log.LastStableOffset(), log.EndOffset())
		}
	})
}

// After compaction has removed a marker, its transaction must not seem open when the log is
// loaded. That is also true if the producer snapshots after the marker could not be written and
// one from before it exists.
func TestNoSnapshotOutlivesAMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewMem()
		log := openLog(t, fsys, "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio, c.DeleteRetentionMS = 0, 0 }))
		producer := func(sequence int32) *record.Builder { return record.NewBuilder().SetProducer(1, 0, sequence) }
		put(t, log, build(t, producer(0).SetTransactional(true), "a", "a1"))
		fill(t, log) // where the next segment begins there is a snapshot
		before := log.Sealed()[0].NextOffset
		put(t, log, record.EndTxnMarker(1, 0, 0, true, time.Now().UnixMilli()))
		put(t, log, build(t, producer(1), "a", "a2"))
		c := newCleaner(Config{}, nil, log)
		for range 3 { // the record goes, the marker gets its horizon, and goes
			fill(t, log)
			compactOnce(t, c)
			time.Sleep(time.Second)
		}
		if batches, _, err := readAll(log); err != nil || slices.ContainsFunc(batches, record.Batch.IsControl) {
			t.Fatalf("the marker still exists, error %v", err)
		}
		disk := fsys.Kill()
		entries, err := disk.ReadDir("/data/t-0")
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			var at int64
			if fmt.Sscanf(e.Name(), "%d.snapshot", &at); strings.HasSuffix(e.Name(), ".snapshot") && at > before {
				if err := disk.Remove("/data/t-0/" + e.Name()); err != nil {
					t.Fatal(err)
				}
			}
		}
		again, err := commitlog.Open(commitlog.Options{
			FS: disk, Dir: "/data/t-0", Partition: log.Partition(), Config: log.Config(), Files: commitlog.NewFileCache(20),
			ProducerIDExpiration: time.Hour, RecoveryPoint: log.Flusher.RecoveryPoint(), HighWatermark: log.EndOffset(), CleanedOffset: log.Compactor.CleanedOffset(),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer again.Abandon()
		if again.EndOffset() != log.EndOffset() || again.LastStableOffset() != again.EndOffset() {
			t.Errorf("last stable offset %d, want the end, %d", again.LastStableOffset(), again.EndOffset())
		}
	})
}

// Memory for a single key is enough, with more passes.
func TestManyPasses(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0 }))
	b := record.NewBuilder()
	for i := range 12 { // one batch has more keys than fit
		b.Append(1, fmt.Appendf(nil, "k%d", i%6), fmt.Appendf(nil, "%d", i))
	}
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	put(t, log, batch)
	fill(t, log)
	c := newCleaner(Config{Compaction: settings(func(c *config.Cleaner) { c.DedupeBytes = slotBytes })}, nil, log)
	passes := 0
	for c.CompactNext(t.Context()) {
		if passes++; passes > 100 {
			t.Fatal("the log still needs a compaction after 100 passes")
		}
	}
	if got := shown(t, log); got != "6:k0=6 7:k1=7 8:k2=8 9:k3=9 10:k4=10 11:k5=11" || passes < 6 {
		t.Errorf("after %d passes the log has %s, want the last record of each key after at least 6 passes", passes, got)
	}
	if u := c.Budgets()[1]; u.Full != int64(passes-1) {
		t.Errorf("the memory for keys has the usage %+v, want a shortage in all passes but the last", u)
	}
	if at := log.Sealed(); log.Compactor.CleanedOffset() != at[len(at)-1].NextOffset {
		t.Errorf("cleaned offset %d, want %d", log.Compactor.CleanedOffset(), at[len(at)-1].NextOffset)
	}
}

// A batch larger than the buffer can be read.
func TestBatchesLargerThanTheBuffer(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(func(c *config.Topic) { c.SegmentBytes = 1 << 20 }))
	for range 3 {
		put(t, log, one(t, "large", strings.Repeat("x", 300_000)))
	}
	fill(t, log)
	compactOnce(t, newCleaner(Config{Compaction: settings(func(c *config.Cleaner) { c.IOBytes = 0 })}, nil, log))
	if got := shown(t, log); strings.Count(got, "large") != 1 || !strings.HasPrefix(got, "2:large") {
		t.Errorf("the log has %.100s, want only the large record at offset 2", got)
	}
}

func TestASegmentThatLosesNothingIsLeftAlone(t *testing.T) {
	fsys := vfstest.NewMem()
	log := openLog(t, fsys, "t", compacted(func(c *config.Topic) { c.MinCleanableDirtyRatio = 0 }))
	for range 3 {
		fill(t, log)
	}
	faults := func() string { return files(t, fsys, "/data/t-0") }
	before := faults()
	c := newCleaner(Config{}, nil, log)
	compactOnce(t, c)
	if after := faults(); after != before {
		t.Errorf("the files became%s\nwant%s", after, before)
	}
}

// A log that cannot be compacted is logged once and then skipped. Others are compacted.
func TestUncleanable(t *testing.T) {
	fsys := vfstest.NewMem()
	var logs []*commitlog.Log
	for i := range 3 {
		log := openLog(t, fsys, fmt.Sprintf("t%d", i), compacted(nil))
		put(t, log, one(t, "a", "a1"))
		put(t, log, one(t, "a", "a2"))
		fill(t, log)
		logs = append(logs, log)
	}
	changeFirstBatch(t, fsys, "t1-0", func(b record.Batch) {
		b[record.HeaderSize] = 0x7e // the first record is longer than its batch
		const posCRC, posAttributes = 17, 21
		binary.BigEndian.PutUint32(b[posCRC:], crc32.Checksum(b[posAttributes:], crc32.MakeTable(crc32.Castagnoli)))
	})
	var out bytes.Buffer
	c := newCleaner(Config{}, slog.New(slog.NewTextHandler(&out, nil)), logs...)
	compactions := 0
	for range 5 {
		if c.CompactNext(t.Context()) {
			compactions++
		}
	}
	if compactions != 2 || logs[0].Compactor.CleanedOffset() <= 0 || logs[2].Compactor.CleanedOffset() <= 0 || logs[1].Compactor.CleanedOffset() != -1 {
		t.Errorf("%d compactions, cleaned offsets %d, %d and %d; want 2 and no compaction of the second log", compactions, logs[0].Compactor.CleanedOffset(), logs[1].Compactor.CleanedOffset(), logs[2].Compactor.CleanedOffset())
	}
	status := c.Status()
	if len(status.Uncleanable) != 1 || status.Uncleanable[0].Partition.Topic != "t1" || !strings.Contains(status.Uncleanable[0].Err.Error(), "record") {
		t.Errorf("status %+v, want t1-0 uncleanable because of its record", status)
	}
	if text := out.String(); strings.Count(text, "level=ERROR") != 1 || !strings.Contains(text, "partition=t1-0") {
		t.Errorf("log lines %s, want one error about t1-0", text)
	}
	if got := files(t, fsys, "/data/t1-0"); strings.Contains(got, ".cleaned") {
		t.Errorf("a temporary file is left:%s", got)
	}
	// It is forgotten when its log is deleted.
	c.logs = all(logs[0])
	c.CompactNext(t.Context())
	if n := len(c.Status().Uncleanable); n != 0 {
		t.Errorf("%d deleted logs are listed as uncleanable", n)
	}
}

func changeFirstBatch(t *testing.T, fsys vfs.FS, partition string, change func(record.Batch)) {
	t.Helper()
	path := "/data/" + partition + "/00000000000000000000.log"
	data, err := vfs.ReadFile(fsys, path, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	b, _, err := record.Next(data)
	if err != nil {
		t.Fatal(err)
	}
	change(b)
	if err := vfs.WriteFile(fsys, path, data, true); err != nil {
		t.Fatal(err)
	}
}

// Compaction passes no damage on, even outside of the checksum. It waits for the repair, and not for a restart.
func TestDamagedLogIsNotCompacted(t *testing.T) {
	for name, change := range map[string]func(record.Batch){
		"value":        func(b record.Batch) { b[record.HeaderSize+8] ^= 1 },
		"base offset":  func(b record.Batch) { b.SetBaseOffset(1) },
		"leader epoch": func(b record.Batch) { b.SetLeaderEpoch(b.LeaderEpoch() + 4) },
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			log := openLog(t, fsys, "t", compacted(nil))
			put(t, log, one(t, "a", "a1"))
			put(t, log, one(t, "a", "a2"))
			fill(t, log)
			changeFirstBatch(t, fsys, "t-0", change)
			c := newCleaner(Config{}, nil, log)
			c.CompactNext(t.Context())
			if cleaned := log.Compactor.CleanedOffset(); cleaned != -1 || !log.Damaged() || len(c.Status().Uncleanable) > 0 {
				t.Errorf("cleaned offset %d, damage %v, status %+v; want only damage", cleaned, log.Damage(), c.Status())
			}
		})
	}
}

// After a failure that has nothing to do with the log's content, compaction is tried again.
func TestCompactionIsRetriedAfterFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfstest.NewMem()
		log := openLog(t, fsys, "t", compacted(nil))
		put(t, log, one(t, "a", "a1"))
		put(t, log, one(t, "a", "a2"))
		fill(t, log)
		c := newCleaner(Config{}, nil, log)
		fsys.SetCapacity(fsys.Used())
		//lint:ignore SA4000 the second call tries again
		if c.CompactNext(t.Context()) || c.CompactNext(t.Context()) {
			t.Error("a log was compacted on a full disk")
		}
		fsys.SetCapacity(1 << 30)
		if c.CompactNext(t.Context()) {
			t.Error("the compaction was tried again at once")
		}
		time.Sleep(15 * time.Second)
		compactOnce(t, c)
		if len(c.Status().Uncleanable) != 0 || !strings.HasPrefix(shown(t, log), "1:a=a2") {
			t.Errorf("status %+v, log %s; want it compacted after there is room", c.Status(), shown(t, log))
		}
	})
}

// A log is compacted from its start if its cleaned offset is below the start or above the end.
func TestFirstDirty(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
	fill(t, log)
	fill(t, log)
	first := func(cleaned int64) int64 {
		log.Compactor.ResetCleanedOffset(cleaned)
		c, err := examine(log, time.Now(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return c.firstDirty
	}
	if err := log.Retention.AdvanceStartOffset(3); err != nil {
		t.Fatal(err)
	}
	for cleaned, want := range map[int64]int64{-1: 3, 0: 3, 2: 3, 3: 3, 5: 5, log.EndOffset(): log.EndOffset(), log.EndOffset() + 1: 3} {
		if got := first(cleaned); got != want || cleaned >= 0 && log.Compactor.CleanedOffset() != want {
			t.Errorf("cleaned up to %d: dirty from %d on, cleaned then up to %d; want %d", cleaned, got, log.Compactor.CleanedOffset(), want)
		}
	}
}

func TestThreadsComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var threads atomic.Int64
		threads.Store(3)
		c := newCleaner(Config{Compaction: func() config.Cleaner {
			return settings(func(c *config.Cleaner) { c.Threads = int(threads.Load()) })()
		}}, nil)
		running := func() int {
			c.compactor.mu.Lock()
			defer c.compactor.mu.Unlock()
			return c.compactor.extraThreads
		}
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if running() != 2 {
			t.Errorf("%d threads beside the first, want 2", running())
		}
		threads.Store(1)
		time.Sleep(time.Minute)
		synctest.Wait()
		if running() != 0 {
			t.Errorf("%d threads beside the first, want none", running())
		}
		if err := c.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestNothingIsCompactedUnlessEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
		fill(t, log)
		fill(t, log)
		c := newCleaner(Config{Compaction: settings(func(c *config.Cleaner) { c.Enable = false })}, nil, log)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if err := c.Stop(context.Background()); err != nil || log.Compactor.CleanedOffset() != -1 {
			t.Errorf("cleaned offset %d, error %v; want no compaction", log.Compactor.CleanedOffset(), err)
		}
	})
}

func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rate budget.Rate
		begun := time.Now()
		for range 100 {
			throttle(t.Context(), &rate, 1000, 10_000)
		}
		if took := time.Since(begun); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("100,000 bytes at 10,000 per second took %v, want about 10s", took)
		}
		begun = time.Now()
		throttle(t.Context(), &rate, 1<<30, math.MaxFloat64)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		throttle(ctx, &rate, 1<<30, 1)
		if took := time.Since(begun); took > time.Second {
			t.Errorf("the throttle waited %v without a limit", took)
		}
	})
}

func TestStopEndsACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
		put(t, log, one(t, "a", "a1"))
		put(t, log, one(t, "a", "a2"))
		fill(t, log)
		slow := settings(func(c *config.Cleaner) { c.BytesPerSecond, c.IOBytes = 1, 0 })
		begun := time.Now()
		c := newCleaner(Config{Compaction: slow}, nil, log)
		for range 100 {
			put(t, log, one(t, "a", strings.Repeat("x", 100)))
		}
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := c.Stop(context.Background()); err != nil || time.Since(begun) > 2*time.Second {
			t.Errorf("Stop took %v, error %v; want at most 2s", time.Since(begun), err)
		}
		if len(c.Status().Uncleanable) != 0 || log.Compactor.CleanedOffset() != -1 {
			t.Errorf("status %+v, cleaned offset %d; want nothing uncleanable and no compaction", c.Status(), log.Compactor.CleanedOffset())
		}
	})
}

// If compact is removed from a topic's policy, a running compaction stops.
func TestAChangeOfPolicyEndsACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
		for range 100 {
			put(t, log, one(t, "a", strings.Repeat("x", 100)))
		}
		want := shown(t, log)
		c := newCleaner(Config{Compaction: settings(func(c *config.Cleaner) { c.BytesPerSecond, c.IOBytes = 1000, 0 })}, nil, log)
		go func() {
			time.Sleep(time.Second)
			log.SetConfig(topic(func(c *config.Topic) { c.Delete = true }))
		}()
		if c.CompactNext(t.Context()) || shown(t, log) != want || log.Compactor.CleanedOffset() != -1 {
			t.Errorf("cleaned offset %d after the policy has changed, want an unchanged log", log.Compactor.CleanedOffset())
		}
		log.SetConfig(compacted(nil))
		time.Sleep(15 * time.Second) // log.cleaner.backoff.ms
		compactOnce(t, c)
		if n := len(c.Status().Uncleanable); n != 0 {
			t.Errorf("%d logs are uncleanable, want none", n)
		}
	})
}

// Status does not wait for a disk.
func TestNoLockIsHeldWhileALogIsRead(t *testing.T) {
	fsys := vfstest.NewFaults(vfstest.NewMem())
	log := openLog(t, fsys, "t", compacted(func(c *config.Topic) { c.MaxCompactionLagMS = hour }))
	put(t, log, one(t, "a", "a1"))
	put(t, log, one(t, "a", "a2"))
	fill(t, log)
	c := newCleaner(Config{}, nil, log)
	reads := 0
	fsys.Inject(func(op vfstest.Call) error {
		if op.Op == vfstest.OpRead {
			reads++
		}
		if !c.compactor.mu.TryLock() {
			t.Errorf("the lock is held during %s of %s", op.Op, op.Name)
			return nil
		}
		c.compactor.mu.Unlock()
		return nil
	})
	compactOnce(t, c)
	fsys.Inject(nil)
	if reads == 0 {
		t.Error("the compaction read nothing")
	}
}

// Groups are limited by segment.bytes, by the size of an index, and by the largest relative
// offset.
func TestGroups(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
	for range 6 {
		fill(t, log)
	}
	sealed := log.Sealed()[:6]
	size := sealed[0].Size
	sizes := func(end int64, cfg *config.Topic, change func(s []commitlog.Sealed)) (n []int) {
		t.Helper()
		s := slices.Clone(sealed)
		if change != nil {
			change(s)
		}
		groups, err := group(s, end, cfg)
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range groups {
			n = append(n, len(g))
		}
		return n
	}
	end := sealed[5].NextOffset
	limit := func(segment, index int32) *config.Topic {
		return compacted(func(c *config.Topic) { c.SegmentBytes, c.SegmentIndexBytes = segment, index })
	}
	for _, c := range []struct {
		what   string
		end    int64
		cfg    *config.Topic
		change func([]commitlog.Sealed)
		want   []int
	}{
		{"all in one", end, limit(1<<20, 1<<20), nil, []int{6}},
		{"below the end", sealed[2].BaseOffset + 1, limit(1<<20, 1<<20), nil, []int{3}},
		{"by size", end, limit(int32(2*size+size/2), 1<<20), nil, []int{2, 2, 2}},
		{"by index", end, limit(1<<20, 0), nil, []int{1, 1, 1, 1, 1, 1}},
		{"by offset", end, limit(1<<20, 1<<20), func(s []commitlog.Sealed) { s[3].NextOffset = s[0].BaseOffset + math.MaxInt32 + 2 }, []int{3, 3}},
		{"an empty segment", end, limit(1<<20, 1<<20), func(s []commitlog.Sealed) {
			s[3].NextOffset, s[3].Size = s[0].BaseOffset+math.MaxInt32+2, 0
		}, []int{6}},
	} {
		if got := sizes(c.end, c.cfg, c.change); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v instead of %v", c.what, got, c.want)
		}
	}
}

var errTest = errors.New("for a test")

func TestACheckpointThatFails(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
	fill(t, log)
	fill(t, log)
	c := newCleaner(Config{BeforeReplace: func(*commitlog.Log) error { return errTest }}, nil, log)
	before := len(log.Sealed())
	if c.CompactNext(t.Context()) || len(log.Sealed()) != before {
		t.Error("a log was compacted before its recovery point was stored")
	}
}
