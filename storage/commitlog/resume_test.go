package commitlog

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// checkpointed returns a log of ten batches after a kill, with a checkpoint after the fifth
// one, and the positions of the batches.
func checkpointed(t testing.TB) (o Options, file string, content []byte, positions []int) {
	o = testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 1 << 20
	o.Config.IndexIntervalBytes = 0
	l := mustOpen(t, o)
	for i := range int64(10) {
		b := batchOf(t, 1, 1000+i)
		appendTo(t, l, b, 0)
		positions = append(positions, len(content))
		content = append(content, b...)
		if i == 4 {
			must(t, l.Flusher.Checkpoint())
		}
	}
	if l.Flusher.RecoveryPoint() != 5 || l.Flusher.UncheckedBytes() != int64(len(content)-positions[5]) {
		t.Fatalf("recovery point %d with %d unchecked bytes, want 5 with %d", l.Flusher.RecoveryPoint(), l.Flusher.UncheckedBytes(), len(content)-positions[5])
	}
	o.RecoveryPoint = 5
	l.Abandon()
	return o, filepath.Join(o.Dir, fileName(0, logSuffix)), content, positions
}

// Recovery does not read what was durable at a checkpoint. So it detects only damage after it.
func TestRecoveryBeginsAtTheCheckpoint(t *testing.T) {
	o, file, content, positions := checkpointed(t)
	base := o.FS.(*vfstest.Mem)
	for i := range positions {
		mem := base.Kill()
		damaged := bytes.Clone(content)
		damaged[positions[i]+64] ^= 1
		must(t, vfs.WriteFile(mem, file, damaged, true))
		o.FS = mem
		l := mustOpen(t, o)
		want := int64(10)
		if i >= 5 {
			want = int64(i)
		}
		if l.EndOffset() != want {
			t.Errorf("batch %d is damaged: the log ends at %d, want %d", i, l.EndOffset(), want)
		}
		if i < 5 {
			must(t, l.Close(context.Background()))
			damaged[positions[i]+64] ^= 1
			must(t, vfs.WriteFile(mem, file, damaged, true))
			checkClosed(t, mem, o.Dir, 0, want)
		}
	}
}

// The checkpoint's producer snapshot stays for a second recovery.
func TestRecoveryKeepsTheSnapshotOfTheCheckpoint(t *testing.T) {
	o, _, _, _ := checkpointed(t)
	for range 2 {
		mustOpen(t, o).Abandon()
		if _, err := o.FS.Stat(filepath.Join(o.Dir, fileName(5, snapshotSuffix))); err != nil {
			t.Error(err)
		}
	}
}

// Unusable indexes are rebuilt from all batches.
func TestRecoveryWithoutIndexesBelowTheCheckpoint(t *testing.T) {
	o, file, content, positions := checkpointed(t)
	base := o.FS.(*vfstest.Mem)
	index, times := strings.TrimSuffix(file, logSuffix)+indexSuffix, strings.TrimSuffix(file, logSuffix)+timeSuffix
	for name, damage := range map[string]func(mem *vfstest.Mem) error{
		"no index":          func(mem *vfstest.Mem) error { return mem.Remove(index) },
		"empty index":       func(mem *vfstest.Mem) error { return vfs.WriteFile(mem, index, nil, true) },
		"index of zeros":    func(mem *vfstest.Mem) error { return vfs.WriteFile(mem, index, make([]byte, 800), true) },
		"empty time index":  func(mem *vfstest.Mem) error { return vfs.WriteFile(mem, times, nil, true) },
		"index of others":   func(mem *vfstest.Mem) error { return vfs.WriteFile(mem, index, []byte{0, 0, 0, 2, 0, 0, 0, 61}, true) },
		"index beyond file": func(mem *vfstest.Mem) error { return vfs.WriteFile(mem, index, []byte{0, 0, 0, 2, 0, 9, 0, 61}, true) },
		"entry of another": func(mem *vfstest.Mem) error {
			return vfs.WriteFile(mem, index, []byte{0, 0, 0, 2, 0, 0, 0, byte(positions[1])}, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := base.Kill()
			must(t, damage(mem))
			damaged := bytes.Clone(content)
			damaged[positions[3]+64] ^= 1
			must(t, vfs.WriteFile(mem, file, damaged, true))
			o.FS = mem
			l := mustOpen(t, o)
			if found := l.Damage(); l.EndOffset() != 10 || len(found) != 1 || found[0].From != 3 || found[0].To != 4 {
				t.Errorf("the log ends at %d with the damage %+v, want 10 and damage at offset 3", l.EndOffset(), found)
			}
			must(t, l.Repair(t.Context(), RepairOptions{Replicas: offering(content)}))
			must(t, l.Close(context.Background()))
			checkClosed(t, mem, o.Dir, 0, 10)
		})
	}
}

// A log keeps only the producer snapshot of the last checkpoint.
func TestCheckpointsLeaveOneSnapshot(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	for i := range int64(5) {
		appendTo(t, l, batchOf(t, 1, 1000+i), 0)
		must(t, l.Flusher.Checkpoint())
		must(t, l.Flusher.Checkpoint()) // nothing new
	}
	var snapshots []string
	for _, name := range dirNames(t, o.FS, o.Dir) {
		if strings.HasSuffix(name, snapshotSuffix) {
			snapshots = append(snapshots, name)
		}
	}
	if len(snapshots) != 1 || snapshots[0] != fileName(5, snapshotSuffix) {
		t.Errorf("snapshots %v, want only the one at 5", snapshots)
	}
}

// BenchmarkRecoverCheckpointed is BenchmarkRecover with a checkpoint one megabyte before the
// end.
func BenchmarkRecoverCheckpointed(b *testing.B) {
	l := benchLog(b, nil)
	batch := batchOfSize(b, 16<<10)
	for i := range 4096 {
		appendTo(b, l, batch, 0)
		if i == 4096-64 {
			must(b, l.Flusher.Checkpoint())
		}
	}
	l.Abandon()
	o := testOptions(vfs.OS())
	o.Dir, o.Config, o.RecoveryPoint = l.Dir(), l.Config(), l.Flusher.RecoveryPoint()
	b.SetBytes(l.Size())
	for b.Loop() {
		l, err := Open(o)
		must(b, err)
		l.Abandon()
	}
}

// A snapshot at the end of a log that was truncated below its recovery point can be damaged,
// too. On a full disk the recovery point may not have been lowered yet.
func TestTornSnapshotBelowTheRecoveryPoint(t *testing.T) {
	o, file, content, positions := checkpointed(t)
	must(t, vfs.WriteFile(o.FS, file, content[:positions[3]], true))
	must(t, o.FS.Remove(filepath.Join(o.Dir, fileName(5, snapshotSuffix))))
	must(t, vfs.WriteFile(o.FS, filepath.Join(o.Dir, fileName(3, snapshotSuffix)), []byte{0, 1, 0, 0}, true))
	l := mustOpen(t, o)
	must(t, l.Close(context.Background()))
	checkClosed(t, o.FS, o.Dir, 0, 3)
}

// A producer outlives its records. So the log knows its sequence number after a crash and after a
// truncation, even if the newest snapshot is below the log start offset.
func TestProducersBelowTheStartOffsetAreKept(t *testing.T) {
	events := map[string]func(*testing.T, *Log, Options) *Log{
		"crash": func(t *testing.T, l *Log, o Options) *Log {
			o.RecoveryPoint, o.StartOffset = l.Flusher.RecoveryPoint(), l.StartOffset()
			l.Abandon()
			return mustOpen(t, o)
		},
		"truncation": func(t *testing.T, l *Log, _ Options) *Log {
			must(t, l.TruncateTo(l.EndOffset()-1))
			return l
		},
	}
	for name, event := range events {
		for _, snapshot := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, snapshot=%t", name, snapshot), func(t *testing.T) {
				o := testOptions(vfstest.NewMem())
				o.Config.SegmentBytes, o.Config.IndexIntervalBytes = 1<<20, 0
				l := mustOpen(t, o)
				batch := idempotent(t, 1, time.Now().UnixMilli(), 7, 0, 0)
				appendTo(t, l, batch, 0)
				for i := range int64(6) {
					appendTo(t, l, batchOf(t, 1, time.Now().UnixMilli()+i), 0)
					if snapshot && i == 1 {
						must(t, l.Flusher.Checkpoint())
					}
				}
				l.SetHighWatermark(5)
				must(t, l.Retention.AdvanceStartOffset(5))

				l = event(t, l, o)
				defer l.Abandon()
				if info := appendTo(t, l, batch, 0); !info.Duplicate || info.FirstOffset != 0 {
					t.Errorf("the retried batch got offset %d, want a duplicate of offset 0", info.FirstOffset)
				}
			})
		}
	}
}
