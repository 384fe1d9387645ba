package storage

import (
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// TestFullDisk is TestPowerLoss on a disk that is nearly full most of the time, with kills and
// power losses. No directory goes offline because of it, and nothing is lost or incomplete.
func TestFullDisk(t *testing.T) {
	from, n := seeds.PowerLoss(t, 1, 500)
	refused := 0
	for seed := from; seed < from+n; seed++ {
		w := newWorld(seed)
		w.scarce = true
		w.reserve = []int64{0, 16 << 10, 1 << 20}[w.rng.IntN(3)]
		w.test(t, (*world).run)
		refused += w.refused
	}
	if refused < int(n) {
		t.Errorf("in %d runs the disk was full %d times, want at least once in each", n, refused)
	}
}

// TestFullDiskWhileMoving is TestFullDisk with partitions that move between log directories.
func TestFullDiskWhileMoving(t *testing.T) {
	refused, runs := 0, 0
	runWhileMoving(t, func(w *world) error {
		runs++
		w.scarce = true
		w.reserve = []int64{0, 16 << 10, 1 << 20}[w.rng.IntN(3)]
		err := w.run()
		refused += w.refused
		return err
	})
	if refused == 0 && runs > 1 {
		t.Error("the disk was never full")
	}
}

// plenty is more than the test writes.
const plenty = 1 << 40

// tighten leaves little free space, none, or enough.
func (w *world) tighten() {
	if !w.scarce || w.rng.IntN(8) != 0 {
		return
	}
	left := []int64{0, 0, 1, 2, 4, 30, 1000, plenty / 4096}[w.rng.IntN(8)] * 4096
	w.mem.SetCapacity(w.mem.Used() + left)
	w.note("room for %d", left)
}

// noRoom reports whether err says that the disk is full.
func (w *world) noRoom(err error) bool {
	if !w.scarce || !vfs.IsNoSpace(err) {
		return false
	}
	w.refused++
	w.note("no room: %v", err)
	return true
}
