package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// TestPowerLossWhileMoving is TestPowerLoss with partitions that move between log directories all the
// time. Kills and power losses come before, between and after the steps that replace a log.
func TestPowerLossWhileMoving(t *testing.T) {
	runWhileMoving(t, (*world).run)
}

// TestDiskFaultsWhileMoving is TestDiskFaults with partitions that move. The failing directory can be
// the one that a partition leaves, or the one that it moves to.
func TestDiskFaultsWhileMoving(t *testing.T) {
	runWhileMoving(t, (*world).runWithFault)
}

func runWhileMoving(t *testing.T, run func(*world) error) {
	from, n := seeds.PowerLoss(t, 1, 300)
	switches := 0
	for seed := from; seed < from+n; seed++ {
		w := newWorld(seed)
		w.dirs = []string{"/data/0", "/data/1", "/data/2"}[:2+w.rng.IntN(2)]
		w.moving = true
		w.test(t, run)
		switches += w.switches
	}
	if switches == 0 && n > 1 { // one seed replays a failure, and need not reach every case
		t.Error("no partition ever arrived")
	}
}

// move begins, continues, completes or cancels the move of a partition.
func (w *world) move(name protocol.TopicPartition, p *part) error {
	m, ok := w.store.Mover.Moving(name)
	if !ok {
		to := w.dirs[w.rng.IntN(len(w.dirs))]
		w.note("%v: move to %s", name, to)
		_, err := w.store.Mover.Begin(name, to)
		return err
	}
	if w.rng.IntN(30) == 0 {
		w.note("%v: cancel the move to %s", name, m.Target())
		return m.Cancel()
	}
	copied, done, err := m.Next(int32(w.rng.IntN(1000)))
	w.note("%v: copy %d bytes to %s", name, copied, m.Target())
	if errors.Is(err, kerr.InconsistentTopicID) { // the future log is of an earlier topic
		return m.Cancel()
	}
	if err != nil {
		return fmt.Errorf("copy %v: %w", name, err)
	}
	if w.rng.IntN(4) == 0 {
		if err := m.Sync(); err != nil {
			return err
		}
	}
	if !done {
		return nil
	}
	if err := errors.Join(m.Sync(), m.SaveOffsets()); err != nil {
		return err
	}
	w.note("%v: switch to %s", name, m.Target())
	old := m.From()
	log, err := m.Switch()
	if err != nil {
		return err
	}
	w.switches++
	switch w.rng.IntN(6) { // somebody uses the new log at once
	case 0:
		err = w.append(name, p, log)
	case 1:
		err = w.sync(name, p, log, log.EndOffset())
	}
	if err != nil {
		m.Complete()
		return err
	}
	if err := m.Complete(); err != nil {
		return fmt.Errorf("complete the move: %w", err)
	}
	if _, err := readAll(old); err != nil && !errors.Is(err, kerr.KafkaStorageError) && !errors.Is(err, vfstest.ErrInjected) {
		return fmt.Errorf("the old log cannot be read: %w", err)
	}
	if _, err := log.AppendAsFollower(nil, 0); errors.Is(err, commitlog.ErrClosed) {
		return fmt.Errorf("the new log is closed")
	}
	return nil
}
