package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Every single disk operation fails once, in several ways, while a script does everything that
// a log can do. Afterwards everything acknowledged is there after a kill, and everything synced
// after a power loss. The log has only what was appended, in order.
func TestEveryOperationFails(t *testing.T) {
	race.SkipSequential(t)
	ways := map[string]func(n int64) func(vfstest.Call) error{
		"once": func(n int64) func(vfstest.Call) error { return vfstest.FailNth(n, vfstest.ErrInjected) },
		"from then on": func(n int64) func(vfstest.Call) error {
			return func(c vfstest.Call) error {
				if c.N >= n {
					return vfstest.ErrInjected
				}
				return nil
			}
		},
		"short write": func(n int64) func(vfstest.Call) error {
			return func(c vfstest.Call) error {
				if c.N == n && c.Op == vfstest.OpWrite {
					return &vfstest.ShortWrite{N: c.Len / 2, Err: vfstest.ErrInjected}
				}
				return nil
			}
		},
		"full": func(n int64) func(vfstest.Call) error {
			return func(c vfstest.Call) error {
				switch {
				case c.N < n:
				case c.Op == vfstest.OpWrite:
					return &vfstest.ShortWrite{N: c.Len / 2, Err: vfs.ErrNoSpace}
				case c.Op == vfstest.OpRename || c.Op == vfstest.OpMkdir:
					return vfs.ErrNoSpace
				}
				return nil
			}
		},
	}
	whole := newFaultScript(t, "without a fault")
	whole.verify(whole.run())
	total := whole.faults.Calls()
	if total < 200 || len(whole.batches) < 10 {
		t.Fatalf("the script has %d operations and leaves %d batches, want at least 200 and 10", total, len(whole.batches))
	}
	every := int64(race.Every(t))
	for name, way := range ways {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for n := int64(1); n <= total; n += every {
				s := newFaultScript(t, fmt.Sprintf("%s at operation %d", name, n))
				s.faults.Inject(way(n))
				err := s.run()
				s.faults.Inject(nil)
				s.verify(err)
			}
		})
	}
}

type faultScript struct {
	t      *testing.T
	name   string
	mem    *vfstest.Mem
	faults *vfstest.Faults
	o      Options
	log    *Log

	batches []record.Batch // acknowledged, and not truncated since
	maybe   record.Batch   // the one whose append failed
	removed int            // batches at the end that a truncation that failed may have removed
	synced  int64
	point   int64
	start   int64
}

func newFaultScript(t *testing.T, name string) *faultScript {
	s := &faultScript{t: t, name: name, mem: vfstest.NewMem()}
	must(t, s.mem.MkdirAll("/logs/t-0", 0o755))
	must(t, s.mem.SyncDir("/"))
	must(t, s.mem.SyncDir("/logs"))
	s.faults = vfstest.NewFaults(s.mem)
	s.o = testOptions(s.faults)
	s.o.Config.SegmentBytes = 700
	s.o.Config.IndexIntervalBytes = 0
	s.o.OnTruncate = func(protocol.TopicPartition) error { s.point = min(s.point, s.log.Flusher.RecoveryPoint()); return nil }
	return s
}

func (s *faultScript) append(n int, epoch int32, pid int64) error {
	b := record.NewBuilder()
	for i := range n {
		b.Append(time.Now().UnixMilli(), []byte("k"), fmt.Appendf(nil, "value %d of %d", i, n))
	}
	seq := int32(0)
	for _, p := range s.log.Producers.All() {
		if p.ID == pid {
			seq = p.LastSequence() + 1
		}
	}
	batch, err := b.SetProducer(pid, 0, seq).SetTransactional(true).Build()
	if err == nil {
		err = s.add(batch, epoch, record.Client)
	}
	return err
}

func (s *faultScript) add(batch record.Batch, epoch int32, o record.Origin) error {
	end := s.log.EndOffset()
	_, err := s.log.AppendAsLeader(batch, epoch, o)
	if err != nil {
		if s.log.EndOffset() != end {
			s.t.Errorf("%s: a failed append moved the end from %d to %d", s.name, end, s.log.EndOffset())
		}
		s.maybe = bytes.Clone(batch)
		return err
	}
	s.batches = append(s.batches, bytes.Clone(batch))
	return nil
}

// run runs the script up to the first error.
func (s *faultScript) run() error {
	var err error
	if s.log, err = Open(s.o); err != nil {
		return err
	}
	s.t.Cleanup(s.log.Abandon)
	sync := func() error {
		end := s.log.EndOffset()
		err := s.log.Flusher.Sync(end)
		if err == nil {
			s.synced, s.point = end, s.log.Flusher.RecoveryPoint()
		}
		return err
	}
	appendMany := func(n int, epoch int32) error {
		for i := range n {
			if err := s.append(1+i%3, epoch, int64(i%2)); err != nil {
				return err
			}
		}
		return nil
	}
	truncate := func(n int) error {
		s.removed = n
		to := s.batches[len(s.batches)-n].BaseOffset()
		if err := s.log.TruncateTo(to); err != nil {
			s.synced = min(s.synced, to)
			return err
		}
		s.batches, s.removed = s.batches[:len(s.batches)-n], 0
		s.synced = min(s.synced, s.log.Flusher.SyncedOffset())
		return nil
	}
	steps := []func() error{
		func() error { return s.log.Metadata.AssignLeaderEpoch(0) },
		func() error { return appendMany(12, 0) },
		sync,
		func() error { return appendMany(6, 1) },
		func() error { return truncate(4) },
		func() error {
			return s.add(record.EndTxnMarker(0, 0, 1, false, time.Now().UnixMilli()), 2, record.Coordinator)
		},
		func() error { return truncate(9) },
		func() error { return appendMany(9, 3) },
		sync,
		func() error {
			s.log.AdvanceHighWatermark(s.log.EndOffset())
			s.start = s.log.EndOffset() / 2
			if err := s.log.Retention.AdvanceStartOffset(s.start); err != nil {
				return err
			}
			_, err := s.log.Retention.DeleteExpired(time.Now())
			return err
		},
		func() error { _, err := s.log.Retention.PurgeDeleted(time.Now().Add(time.Hour), false); return err },
		func() error { return appendMany(4, 4) },
		func() error { _, _, _, err := s.log.Reader.OffsetForTimestamp(1, s.log.EndOffset()); return err },
		func() error {
			r, err := s.log.Reader.Read(s.start, 100, s.log.EndOffset(), true)
			if err == nil {
				_, err = r.AppendTo(nil)
				r.Release()
			}
			return err
		},
		func() error { return s.log.Close(context.Background()) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	s.synced, s.point = s.log.EndOffset(), s.log.EndOffset()
	return nil
}

func (s *faultScript) verify(err error) {
	t := s.t
	t.Helper()
	if err == nil {
		s.compare("closed", s.mem.Kill(), int64(len(s.batches)), true)
		return
	}
	if !errors.Is(err, vfstest.ErrInjected) && !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("%s: the script failed with %v, want the injected error", s.name, err)
	}
	if s.log != nil && s.log.Err() != nil && errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("%s: a full disk made the log fail: %v", s.name, s.log.Err())
	}
	if s.log != nil && s.log.Err() == nil && s.maybe != nil {
		// The append was undone, so it can be repeated.
		b := bytes.Clone(s.maybe)
		if err := s.add(b, s.maybe.LeaderEpoch(), record.Replication); err != nil {
			t.Errorf("%s: the log works, and yet: %v", s.name, err)
		}
		s.maybe = nil
	}
	if s.log != nil && s.log.Err() != nil {
		if _, err := s.log.AppendAsLeader(batchOf(t, 1, 1), 9, record.Client); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("%s: append to a failed log: error %v, want KafkaStorageError", s.name, err)
		}
		if err := s.log.Flusher.Sync(1 << 60); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("%s: sync of a failed log: error %v, want KafkaStorageError", s.name, err)
		}
	}
	if s.log != nil {
		s.log.Abandon()
	}
	if n := s.mem.OpenFiles(); n != 0 {
		t.Errorf("%s: %d files are still open", s.name, n)
	}
	s.compare("killed", s.mem.Kill(), int64(len(s.batches)-s.removed), false)
	synced := int64(0)
	for _, b := range s.batches {
		if b.LastOffset() < s.synced {
			synced++
		}
	}
	for seed := range uint64(3) {
		s.compare(fmt.Sprint("crash ", seed), s.mem.Crash(rand.New(rand.NewPCG(seed, 5))), synced, false)
	}
}

// compare opens the log and expects at least the first n batches, except those below the start
// offset, and only batches that were appended.
func (s *faultScript) compare(how string, mem *vfstest.Mem, n int64, clean bool) {
	s.t.Helper()
	o := s.o
	o.FS, o.Clean, o.RecoveryPoint = mem, clean, s.point
	l, err := Open(o)
	if err != nil {
		s.t.Errorf("%s, %s: open: %v", s.name, how, err)
		return
	}
	defer l.Abandon()
	all := s.batches
	if s.maybe != nil {
		all = append(all[:len(all):len(all)], s.maybe)
	}
	i := 0
	for i < len(all) && all[i].LastOffset() < l.StartOffset() {
		i++
	}
	if int64(i) > n && l.StartOffset() > s.start {
		s.t.Errorf("%s, %s: the log starts at %d, want %d", s.name, how, l.StartOffset(), s.start)
	}
	for from := l.StartOffset(); from < l.EndOffset(); i++ {
		r, err := l.Reader.Read(from, 0, l.EndOffset(), true)
		must(s.t, err)
		raw, err := r.AppendTo(nil)
		r.Release()
		must(s.t, err)
		if i >= len(all) || !bytes.Equal(raw, all[i]) {
			s.t.Errorf("%s, %s: the batch at offset %d differs from the appended one", s.name, how, from)
			return
		}
		from = all[i].NextOffset()
	}
	if int64(i) < n {
		s.t.Errorf("%s, %s: %d batches are left, want at least %d", s.name, how, i, n)
	}
}

// After a failed fsync nothing is acknowledged any more, even if the next fsync would succeed.
func TestFailedSyncIsFinal(t *testing.T) {
	s := newFaultScript(t, "")
	l, err := Open(s.o)
	must(t, err)
	defer l.Abandon()
	appendTo(t, l, batchOf(t, 1, 1), 0)
	s.faults.Inject(vfstest.FailOp(vfstest.OpSync, logSuffix, vfstest.ErrInjected))
	if err := l.Flusher.Sync(1); !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, vfstest.ErrInjected) {
		t.Errorf("Sync returned %v, want KafkaStorageError with the injected error", err)
	}
	s.faults.Inject(nil)
	if err := l.Flusher.Sync(1); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("the next Sync returned %v, want KafkaStorageError", err)
	}
	if _, err := l.AppendAsLeader(batchOf(t, 1, 1), 0, record.Client); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("an append returned %v, want KafkaStorageError", err)
	}
	if err := l.Close(context.Background()); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("Close returned %v, want KafkaStorageError", err)
	}
	if err := l.Close(context.Background()); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("the second Close returned %v, want KafkaStorageError", err)
	}
	if l.Flusher.SyncedOffset() != 0 || l.Err() == nil {
		t.Errorf("synced offset %d, state of the log %v; want 0 and an error", l.Flusher.SyncedOffset(), l.Err())
	}
	// Existing records can still be read.
	equalLines(t, readAll(t, l, 0, 1), []string{"0 e0 @1 value 0 of time 1"})
}

// A full disk refuses appends, and accepts them again when there is space.
func TestFullDisk(t *testing.T) {
	s := newFaultScript(t, "")
	l, err := Open(s.o)
	must(t, err)
	defer l.Abandon()
	appendTo(t, l, batchOf(t, 1, 1), 0)
	s.faults.Inject(vfstest.FullAfter(30))
	_, err = l.AppendAsLeader(batchOf(t, 2, 2), 0, record.Client)
	if !errors.Is(err, vfs.ErrNoSpace) || !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("append to a full disk: error %v, want KafkaStorageError with ErrNoSpace", err)
	}
	if info, err := s.mem.Stat(l.segments.active().file.path()); err != nil || info.Size() != l.Size() {
		t.Errorf("the failed append left the file with %d bytes, error %v; want %d", info.Size(), err, l.Size())
	}
	s.faults.Inject(nil)
	appendTo(t, l, batchOf(t, 1, 3), 0)
	want := []string{"0 e0 @1 value 0 of time 1", "1 e0 @3 value 0 of time 3"}
	equalLines(t, readAll(t, l, 0, 2), want)
	o := s.o
	o.FS = s.mem.Kill()
	equalLines(t, readAll(t, mustOpen(t, o), 0, 2), want)
}
