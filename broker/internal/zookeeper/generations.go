package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// generationInterval is how often a busy log directory gets a new generation. After a crash, a copy of the directory from within
	// the last interval passes unnoticed.
	generationInterval = time.Minute
	// maxGenerationWait limits the wait for the disks, and then that for ZooKeeper. Neither may hold up a stop.
	maxGenerationWait = time.Second
	// boundsRetryPause replaces generationInterval while ZooKeeper lacks the present bounds.
	boundsRetryPause = time.Second
)

// Generations stores the generations of the log directories in ZooKeeper: after the registration, each minute, and at the stop. A
// generation is a counter in a log directory. If ZooKeeper has a higher one at the start, the directory was replaced by an older copy,
// such as a disk snapshot, and may lack records.
//
// The same znode has the broker's offset bounds, which it stores as soon as one rises.
type Generations struct {
	zk     *zkmeta.Brokers
	id     int32
	store  *storage.Store
	logger *slog.Logger

	stored     zkmeta.Generations // what ZooKeeper has
	isRead     bool               // stored has been read
	errorLines loglimit.Limit
	running    async.Group
}

// OpenGenerations tells a store which generations ZooKeeper has. Call it before the store loads its logs.
func OpenGenerations(ctx context.Context, zk *zkmeta.Brokers, id int32, store *storage.Store, logger *slog.Logger) (*Generations, error) {
	g := &Generations{zk: zk, id: id, store: store, logger: logger}
	if !store.Generations.MayExist() { // a first start need not wait for ZooKeeper
		return g, nil
	}
	if err := g.read(ctx); err != nil {
		return nil, err
	}
	store.Generations.Expect(g.stored.Directories)
	return g, nil
}

func (g *Generations) read(ctx context.Context) (err error) {
	if !g.isRead {
		g.stored, err = g.zk.Generations(ctx, g.id)
		g.isRead = err == nil
	}
	return err
}

// Start must follow the registration. Otherwise a process with a copy of the directories could make the broker's own ones look old.
func (g *Generations) Start() {
	g.running.Go(func(ctx context.Context) {
		ticker := time.NewTicker(generationInterval)
		defer ticker.Stop()
		for skipsIdle := false; ctx.Err() == nil; skipsIdle = true {
			var retry <-chan time.Time
			if isComplete := g.advance(ctx, skipsIdle); !isComplete {
				retry = time.After(boundsRetryPause)
			}
			select {
			case <-ctx.Done():
			case <-ticker.C:
			case <-retry:
			case <-g.store.Bounds.Raised:
			}
		}
	})
}

// Stop stores the last generations. No copy that was made before has them.
func (g *Generations) Stop(ctx context.Context) error {
	g.running.Stop()
	g.advance(ctx, false)
	return nil
}

// advance raises the generations on the disks, and then stores them in ZooKeeper. With skipsIdle, idle directories keep theirs. It
// reports whether ZooKeeper has the present bounds.
func (g *Generations) advance(ctx context.Context, skipsIdle bool) (isComplete bool) {
	diskCtx, cancel := context.WithTimeout(ctx, maxGenerationWait)
	defer cancel()
	directories := g.store.Generations.Advance(diskCtx, skipsIdle)
	ctx, cancel = context.WithTimeout(ctx, maxGenerationWait)
	defer cancel()
	err := g.write(ctx, directories)
	if err != nil && !errors.Is(err, context.Canceled) && g.errorLines.Allow() {
		g.logger.Info("cannot store the generations of the log directories; an older copy of them may pass unnoticed", "err", err)
	}
	return err == nil && g.stored.Bounds != nil
}

func (g *Generations) write(ctx context.Context, directories map[string]int64) error {
	if err := g.read(ctx); err != nil { // the stored bounds are all that is left of lost logs
		return err
	}
	next := zkmeta.Generations{Directories: directories, Bounds: g.nextBounds()}
	if reflect.DeepEqual(next, g.stored) {
		return nil
	}
	if err := g.zk.SetGenerations(ctx, g.id, next); err != nil {
		return err
	}
	g.stored = next
	return nil
}

// nextBounds never lowers a stored bound. Without stored ones, it is nil while logs may be lost, because nothing bounds those.
func (g *Generations) nextBounds() *replicastatus.OffsetBounds {
	bounds := g.store.Bounds.Current()
	switch {
	case g.stored.Bounds != nil:
		bounds.Merge(g.stored.Bounds)
	case !g.store.Doubts.AreResolved():
		return nil
	}
	return &bounds
}
