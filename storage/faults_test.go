package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// TestDiskFaults runs random operations on a Store and makes one file operation fail: with an
// I/O error, in the middle of a write, or in an fsync that loses written data. It goes on for a
// while and then simulates a power loss. The directory with the fault must be offline
// afterwards and the others in service. As in TestPowerLoss, nothing that was promised is lost,
// neither before nor after the fault.
func TestDiskFaults(t *testing.T) {
	from, n := seeds.PowerLoss(t, 1, 300)
	for seed := from; seed < from+n; seed++ {
		w := newWorld(seed)
		w.test(t, (*world).runWithFault)
	}
}

func (w *world) runWithFault() error {
	if err := w.open(); err != nil {
		return err
	}
	var faulty string // the file whose operation failed
	n := 1 + w.rng.IntN(1<<(3+w.rng.IntN(9)))
	w.fault = func(c vfstest.Call) error {
		if n--; n != 0 {
			return nil
		}
		faulty, w.faulted = c.Name, true
		w.note("FAULT at %s %s", c.Op, c.Name)
		if c.Op == vfstest.OpWrite {
			return &vfstest.ShortWrite{N: w.odds.IntN(c.Len + 1), Err: vfstest.ErrInjected}
		}
		return vfstest.ErrInjected
	}
	w.left, w.odds = 1<<30, rand.New(rand.NewPCG(w.rng.Uint64(), 0))
	for step, after := 0, 0; step < 2000 && after < 30; step++ {
		err := w.step()
		if faulty == "" {
			if err != nil {
				return fmt.Errorf("without a fault: %w", err)
			}
			continue
		}
		if w.store == nil || w.store.table.stopped.Load() {
			break // it hit a stop or a start, which may fail for it
		}
		after++
		failed := w.retireFailed()
		if err != nil && (len(failed) == 0 || !errors.Is(err, kerr.KafkaStorageError)) {
			return fmt.Errorf("%d directories have failed, and %w", len(failed), err)
		}
		if len(failed) == len(w.dirs) {
			break
		}
	}
	w.note("POWER LOSS")
	w.image = w.mem.Crash(w.odds)
	w.fault = nil
	return w.recover()
}

// retireFailed does the work of the failure loop and returns the offline directories.
func (w *world) retireFailed() (failed []*directory) {
	for {
		select {
		case d := <-w.store.Monitor.failed:
			for _, h := range w.store.table.logsIn(d) {
				w.parts[h.tp].lost = true
			}
			w.store.Monitor.handleFailure(d)
			synctest.Wait()
			continue
		default:
		}
		break
	}
	for _, d := range w.store.Directories {
		if !d.online() {
			failed = append(failed, d)
		}
	}
	return failed
}
