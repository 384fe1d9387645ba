package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// moveRetryDelay is how long the mover waits if a future log cannot replace the old log yet.
const moveRetryDelay = 100 * time.Millisecond

// moveRepairDelay is how long it waits after a move has met damage.
const moveRepairDelay = time.Second

// mover moves partitions to other log directories. There is one goroutine for each target directory with moves. It finishes one
// partition before it begins the next, so that space on the old disk is freed early. A partition that grows faster than it is
// copied goes to the end of the queue.
//
// Concurrency: mu guards the fields below it.
type mover struct {
	logger         *slog.Logger
	rate           *quota.Replication // replica.alter.log.dirs.io.max.bytes.per.second, for all directories together
	chunksPerPause int                // how many chunks are copied between two pauses for producers
	table          *table
	shared         *shared
	fetchers       *fetcherPool // the replica fetchers; may be nil
	tasks          async.Group

	mu      sync.Mutex
	queues  map[string][]*storage.Move // by target; an entry exists while its goroutine runs
	started bool
}

func (m *mover) start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.started = true
	for dir := range m.queues {
		m.tasks.Go(func(ctx context.Context) { m.run(ctx, dir) })
	}
}

// add queues a move, and starts the goroutine of its target directory if none runs. It does nothing if the move is queued.
func (m *mover) add(move *storage.Move) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir := move.Target()
	queue, hasGoroutine := m.queues[dir]
	if slices.Contains(queue, move) {
		return
	}
	m.logger.Info("moving a partition to another log directory", "partition", move.Partition().String(), "to", dir, "records", move.Lag())
	m.queues[dir] = append(queue, move)
	if m.started && !hasGoroutine { // m.start starts the goroutines for moves that were queued before it
		m.tasks.Go(func(ctx context.Context) { m.run(ctx, dir) })
	}
}

// firstQueued returns the first move in the queue of dir. If the queue is empty, it returns nil, and the goroutine must end.
func (m *mover) firstQueued(dir string) *storage.Move {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.queues[dir]) == 0 {
		delete(m.queues, dir)
		return nil
	}
	return m.queues[dir][0]
}

// dequeue removes a move from the queue of dir. If again is set, the move goes to the end instead. It reports whether others wait.
func (m *mover) dequeue(dir string, move *storage.Move, again bool) (others bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	queue := slices.DeleteFunc(m.queues[dir], func(o *storage.Move) bool { return o == move })
	others = len(queue) > 0
	if again {
		queue = append(queue, move)
	}
	m.queues[dir] = queue
	return others
}

// run carries out the moves to dir until none is left. A move has two phases:
//
//  1. m.transfer copies the log while appends go on.
//  2. m.switchToFuture blocks appends, copies the rest and switches logs. If too much is left for that, it returns errCannotSwitchYet,
//     and the move goes to the end of the queue.
//
// So does a move that meets damage, until the log is repaired.
func (m *mover) run(ctx context.Context, dir string) {
	for ctx.Err() == nil {
		move := m.firstQueued(dir)
		if move == nil {
			return
		}
		begun := time.Now()
		err := m.transfer(ctx, move)
		if err == nil {
			err = m.switchToFuture(move)
		}
		awaitsRepair := errors.Is(err, commitlog.ErrDamaged) && move.Active()
		again := awaitsRepair || errors.Is(err, errCannotSwitchYet)
		if ctx.Err() != nil {
			return
		}
		others := m.dequeue(dir, move, again)
		switch {
		case !again:
			m.ended(move, err, time.Since(begun))
		case awaitsRepair: // the other moves may wait for repairs too
			async.Sleep(ctx, moveRepairDelay)
		case !others: // the same move would be tried again at once
			async.Sleep(ctx, moveRetryDelay)
		}
	}
}

// ended handles the end of a move. A move that has failed is cancelled. It can be requested again.
func (m *mover) ended(move *storage.Move, err error, took time.Duration) {
	logger := m.logger.With("partition", move.Partition().String(), "to", move.Target())
	switch {
	case err == nil:
		logger.Info("moved a partition to another log directory", "took", took.Round(time.Millisecond))
		return
	case !move.Active():
		// err is not logged. It only says that files were closed meanwhile, and its Kafka code suggests a disk error.
		logger.Info("the move of a partition has ended early: " +
			"it was cancelled, or the partition was deleted, or a log directory has failed")
		return
	case vfs.IsNoSpace(err):
		logger.Error("a partition does not fit into the log directory to which it was to move; it stays where it is", "err", err)
	default:
		logger.Error("a partition cannot be moved; it stays where it is", "err", err)
	}
	if err := move.Cancel(); err != nil {
		logger.Warn("cannot delete the copy", "err", err)
	}
}
