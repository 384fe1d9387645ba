package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// generationInterval is how often a busy log directory gets a new generation. After a crash, a copy of the directory from within
	// the last interval passes unnoticed.
	generationInterval = time.Minute
	// maxGenerationWait limits the wait for the disks, and then that for ZooKeeper. Neither may hold up a stop.
	maxGenerationWait = time.Second
)

// Generations stores the generations of the log directories in ZooKeeper: after the registration, each minute, and at the stop. A
// generation is a counter in a log directory. If ZooKeeper has a higher one at the start, the directory was replaced by an older copy,
// such as a disk snapshot, and may lack records.
type Generations struct {
	zk     *zkmeta.Brokers
	id     int32
	dirs   *storage.Generations
	logger *slog.Logger

	stored  map[string]int64 // what ZooKeeper has
	running async.Group
}

// OpenGenerations tells a store which generations ZooKeeper has. Call it before the store loads its logs.
func OpenGenerations(ctx context.Context, zk *zkmeta.Brokers, id int32, store *storage.Store, logger *slog.Logger) (*Generations, error) {
	g := &Generations{zk: zk, id: id, dirs: &store.Generations, logger: logger}
	if !g.dirs.MayExist() { // a first start need not wait for ZooKeeper
		return g, nil
	}
	var err error
	if g.stored, err = zk.Generations(ctx, id); err != nil {
		return nil, err
	}
	g.dirs.Expect(g.stored)
	return g, nil
}

// Start must follow the registration. Otherwise a process with a copy of the directories could make the broker's own ones look old.
func (g *Generations) Start() {
	g.running.Go(func(ctx context.Context) {
		g.advance(ctx, false)
		async.Every(ctx, generationInterval, func(time.Time) { g.advance(ctx, true) })
	})
}

// Stop stores the last generations. No copy that was made before has them.
func (g *Generations) Stop(ctx context.Context) error {
	g.running.Stop()
	g.advance(ctx, false)
	return nil
}

// advance raises the generations on the disks, and then stores them in ZooKeeper. With skipsIdle, idle directories keep theirs.
func (g *Generations) advance(ctx context.Context, skipsIdle bool) {
	diskCtx, cancel := context.WithTimeout(ctx, maxGenerationWait)
	defer cancel()
	next := g.dirs.Advance(diskCtx, skipsIdle)
	if maps.Equal(next, g.stored) {
		return
	}
	ctx, cancel = context.WithTimeout(ctx, maxGenerationWait)
	defer cancel()
	switch err := g.zk.SetGenerations(ctx, g.id, next); {
	case err == nil:
		g.stored = next
	case !errors.Is(err, context.Canceled):
		g.logger.Info("cannot store the generations of the log directories; an older copy of them may pass unnoticed", "err", err)
	}
}
