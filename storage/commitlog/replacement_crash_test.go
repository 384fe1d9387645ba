package commitlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// kill -9 interrupts a replacement at each of its operations. The next start finds the old
// segments or the new one.
func TestInterruptedReplacementAfterKill(t *testing.T) {
	race.SkipSequential(t)
	var before, after []string
	seen := map[int]int{}
	for n := int64(1); ; n++ {
		mem := vfstest.NewMem()
		faults := vfstest.NewFaults(mem)
		o := compactedOptions(faults)
		l := newCompacted(t, o)
		before = readAll(t, l, 0, l.EndOffset())
		c := begin(t, l)
		at := faults.Calls() + n
		var image *vfstest.Mem
		faults.Inject(func(c vfstest.Call) error {
			if c.N == at {
				image = mem.Kill()
			}
			return nil
		})
		must(t, halve(c, l.Sealed()[1:4], time.Now()))
		after = readAll(t, l, 0, l.EndOffset())
		if image == nil {
			break
		}
		o.FS, o.RecoveryPoint = image, l.Flusher.RecoveryPoint()
		recovered := mustOpen(t, o)
		got := readAll(t, recovered, 0, recovered.EndOffset())
		seen[len(got)]++
		if !slices.Equal(got, before) && !slices.Equal(got, after) {
			t.Fatalf("killed at operation %d: the log has %d records, want the %d from before or the %d from after the replacement", n, len(got), len(before), len(after))
		}
		if i := len(recovered.Sealed()); i != len(l.Sealed()) && i != len(l.Sealed())+2 {
			t.Fatalf("killed at operation %d: the log has %d segments, want %d or %d", n, i, len(l.Sealed()), len(l.Sealed())+2)
		}
		recovered.Abandon()
	}
	if len(seen) != 2 || seen[len(before)] == 0 || seen[len(after)] == 0 {
		t.Errorf("numbers of records and how often they were found: %v; want both %d and %d", seen, len(before), len(after))
	}
}

// The power fails at each operation of a replacement, and then at one of the following start.
// The old segments or the new one must remain, whatever unsynced data is lost.
func TestInterruptedReplacementAfterPowerLoss(t *testing.T) {
	race.SkipSequential(t)
	draws := 10 / race.Every(t) // of what is left, for each operation
	mem, faults, o := durableLogDir(t)
	l := newCompacted(t, o)
	before := readAll(t, l, 0, l.EndOffset())
	c := begin(t, l)
	rng := rand.New(rand.NewPCG(1, 1))
	var left []*vfstest.Mem
	faults.Inject(func(vfstest.Call) error {
		for range draws {
			left = append(left, mem.Crash(rng))
		}
		return nil
	})
	must(t, halve(c, l.Sealed()[1:5], time.Now()))
	faults.Inject(nil)
	after := readAll(t, l, 0, l.EndOffset())
	o.RecoveryPoint = l.Flusher.RecoveryPoint()

	seen := map[int]int{}
	check := func(disk vfs.FS, when string) {
		t.Helper()
		found := openOn(t, disk, o)
		defer found.Abandon()
		got := readAll(t, found, 0, found.EndOffset())
		if seen[len(got)]++; !slices.Equal(got, before) && !slices.Equal(got, after) {
			t.Fatalf("%s: the log has %d records, want the %d from before or the %d from after the replacement:\n%s", when, len(got), len(before), len(after), strings.Join(dirNames(t, disk, o.Dir), "\n"))
		}
	}
	for i, disk := range left {
		when := fmt.Sprintf("power lost at operation %d", 1+i/draws)
		at := 1 + rng.Int64N(60)
		if again := crashedOpening(t, disk.Kill(), o, at, rng); again != nil {
			check(again, fmt.Sprintf("%s, and at operation %d of the start", when, at))
		}
		check(disk, when)
	}
	if seen[len(before)] == 0 || seen[len(after)] == 0 {
		t.Errorf("numbers of records and how often they were found: %v; want both %d and %d", seen, len(before), len(after))
	}
}

// A start that fails to undo an incomplete replacement must leave it recognizable as incomplete.
func TestIncompleteReplacementAfterFailedStart(t *testing.T) {
	disk, o, before, _ := killedReplacement(t, func(c vfstest.Call, renamed int) bool { return c.Op == vfstest.OpRename && renamed == 1 })
	faults := vfstest.NewFaults(disk)
	faults.Inject(vfstest.FailOp(vfstest.OpRemove, swapSuffix, vfstest.ErrInjected))
	o.FS, o.Files = faults, NewFileCache(100)
	if l, err := Open(o); err == nil {
		l.Abandon()
		t.Fatal("the log was opened although a .swap file cannot be removed")
	}
	l := openOn(t, disk, o)
	equalLines(t, readAll(t, l, 0, l.EndOffset()), before)
}

// kill -9 leaves the renames to .swap unsynced, and the power fails while the next start finishes the replacement.
func TestReplacementAfterKillAndPowerLoss(t *testing.T) {
	disk, o, before, after := killedReplacement(t, func(c vfstest.Call, renamed int) bool { return c.Op == vfstest.OpSyncDir && renamed > 0 })
	rng := rand.New(rand.NewPCG(1, 1))
	var left []*vfstest.Mem
	faults := vfstest.NewFaults(disk)
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpSyncDir {
			for range 30 {
				left = append(left, disk.Crash(rng))
			}
		}
		return nil
	})
	openOn(t, faults, o).Abandon()
	for _, crashed := range left {
		l := openOn(t, crashed, o)
		got := readAll(t, l, 0, l.EndOffset())
		l.Abandon()
		if !slices.Equal(got, before) && !slices.Equal(got, after) {
			t.Fatalf("the log has %d records, want the %d from before or the %d from after the replacement", len(got), len(before), len(after))
		}
	}
}

// The power fails while a new segment gets its final names, in the compaction or in the start after kill -9. The segment must keep
// its aborted transactions. Otherwise read_committed consumers would get their records.
func TestReplacementKeepsAbortedTransactionsAfterPowerLoss(t *testing.T) {
	race.SkipSequential(t)
	mem, faults, o := durableLogDir(t)
	l := newCompacted(t, o)
	compaction := begin(t, l)
	old := l.Sealed()[1]
	r, err := compaction.Replace([]Sealed{old})
	must(t, err)
	in, err := old.Open(old.BaseOffset, 300)
	must(t, err)
	batch, last, err := in.Next()
	must(t, err)
	must(t, r.Append(batch))
	in.Close()
	must(t, r.AddAborted(AbortedTxn{ProducerID: 7, FirstOffset: old.BaseOffset, LastOffset: last, LastStableOffset: last + 1}))

	rng := rand.New(rand.NewPCG(1, 1))
	var killed *vfstest.Mem
	crashes := map[string][]*vfstest.Mem{}
	crashAfterRenames := func(when string, disk *vfstest.Mem) func(vfstest.Call) error {
		afterRename := false
		return func(c vfstest.Call) error {
			for i := 0; afterRename && i < 40; i++ {
				crashes[when] = append(crashes[when], disk.Crash(rng))
			}
			afterRename = c.Op == vfstest.OpRename && strings.HasSuffix(c.Name, swapSuffix)
			if afterRename && killed == nil {
				killed = disk.Kill()
			}
			return nil
		}
	}
	faults.Inject(crashAfterRenames("compaction", mem))
	must(t, r.Finish(time.Now()))
	faults.Inject(nil)
	o.RecoveryPoint = l.Flusher.RecoveryPoint()
	restart := vfstest.NewFaults(killed)
	restart.Inject(crashAfterRenames("start", killed))
	openOn(t, restart, o).Abandon()

	for _, when := range []string{"compaction", "start"} {
		lost := 0
		for _, disk := range crashes[when] {
			openOn(t, disk, o).Abandon()
			info, err := disk.Stat(o.Dir + "/" + fileName(old.BaseOffset, txnSuffix))
			if err != nil || info.Size() != txnEntrySize {
				lost++
			}
		}
		if lost > 0 || len(crashes[when]) == 0 {
			t.Errorf("the transaction index is gone after %d of %d power losses in the %s", lost, len(crashes[when]), when)
		}
	}
}

// durableLogDir returns a disk with an empty log directory that survives a power loss, and the options of a compacted log there.
func durableLogDir(t *testing.T) (*vfstest.Mem, *vfstest.Faults, Options) {
	t.Helper()
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	o := compactedOptions(faults)
	must(t, faults.MkdirAll(o.Dir, 0o755))
	must(t, faults.SyncDir("/logs"))
	must(t, faults.SyncDir("/"))
	return mem, faults, o
}

// killedReplacement returns the disk after kill -9 during a replacement, and the records before and after that replacement.
// The kill precedes the first operation for which killAt returns true. renamed is the number of .cleaned files renamed so far.
func killedReplacement(t *testing.T, killAt func(c vfstest.Call, renamed int) bool) (disk *vfstest.Mem, o Options, before, after []string) {
	t.Helper()
	mem, faults, o := durableLogDir(t)
	l := newCompacted(t, o)
	before = readAll(t, l, 0, l.EndOffset())
	compaction := begin(t, l)
	renamed := 0
	faults.Inject(func(c vfstest.Call) error {
		if disk == nil && killAt(c, renamed) {
			disk = mem.Kill()
		}
		if c.Op == vfstest.OpRename && strings.HasSuffix(c.Name, cleanedSuffix) {
			renamed++
		}
		return nil
	})
	must(t, halve(compaction, l.Sealed()[1:4], time.Now()))
	faults.Inject(nil)
	if disk == nil {
		t.Fatal("the replacement did not reach the operation of the kill")
	}
	o.RecoveryPoint = l.Flusher.RecoveryPoint()
	return disk, o, before, readAll(t, l, 0, l.EndOffset())
}

// openOn opens the log on another disk.
func openOn(t *testing.T, disk vfs.FS, o Options) *Log {
	t.Helper()
	o.FS, o.Files = disk, NewFileCache(100)
	return mustOpen(t, o)
}

// crashedOpening returns the state of a disk after a power loss before the given operation of
// opening the log, or nil if there are fewer operations.
func crashedOpening(t *testing.T, disk *vfstest.Mem, o Options, operation int64, rng *rand.Rand) (left *vfstest.Mem) {
	t.Helper()
	faults := vfstest.NewFaults(disk)
	faults.Inject(func(c vfstest.Call) error {
		if c.N == operation {
			left = disk.Crash(rng)
		}
		return nil
	})
	openOn(t, faults, o).Abandon()
	return left
}
