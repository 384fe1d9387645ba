package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// errNoStore means that no log directory has the data of an embedded ZooKeeper.
var errNoStore = errors.New("there is no data of an embedded ZooKeeper")

// startEmbedded runs the embedded ZooKeeper of a stopped broker inside the command's process.
func (a *access) startEmbedded(ctx context.Context, cfg *config.Broker, env hostenv.Env, mode accessMode) (*zookeeper.Embedded, error) {
	if mode == storeRequired && !slices.ContainsFunc(cfg.Storage.Dirs, mayHaveStore) {
		return nil, fmt.Errorf("%w in %s", errNoStore, strings.Join(cfg.Storage.Dirs, ", "))
	}
	// If the command runs as root, the files that it creates would belong to root, and the broker could not use them. So close gives
	// them to the owners of the log directories.
	owners := ownersOf(cfg.Storage.Dirs)
	a.cleanups = append(a.cleanups, func(context.Context) error { return owners.giveFiles(zookeeper.EmbeddedFile, ".lock") })
	if err := a.openDirs(cfg, env); err != nil {
		return nil, err
	}
	zkStore, err := zookeeper.FindStore(env, a.logDirs)
	if err != nil {
		return nil, err
	}
	if zkStore.IsNew && a.meta.ClusterID != "" && mode != storeMayBeLost {
		return nil, fmt.Errorf("the log directories belong to cluster %s, but none of them has %s, the data of its embedded ZooKeeper",
			a.meta.ClusterID, zookeeper.EmbeddedFile)
	}
	a.place = zkStore.Path
	a.isNew = zkStore.IsNew
	// If the command creates the store and writes nothing to it, close removes it again.
	a.cleanups = append(a.cleanups, func(context.Context) error { return zkStore.RemoveIfNew(env) })
	// Only this command uses the embedded ZooKeeper, so it listens neither on a port nor on a local socket.
	zkSettings := cfg.ZooKeeper
	zkSettings.EmbeddedListen = ""
	env.ListenLocal = nil
	failed := func(err error) { env.Logger.Error("the embedded ZooKeeper has failed", "err", err) }
	return zookeeper.StartEmbedded(ctx, env, zkSettings, zkStore.Path, failed)
}

// mayHaveStore reports whether a log directory has the file of an embedded ZooKeeper, or cannot be checked.
func mayHaveStore(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, zookeeper.EmbeddedFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// openDirs locks the log directories until close.
func (a *access) openDirs(cfg *config.Broker, env hostenv.Env) (err error) {
	const openFiles = 128
	expiration := func() time.Duration { return cfg.Producers.Expiration }
	settings := storage.Config{
		Storage:            cfg.Storage,
		ProducerExpiration: expiration,
		Workers:            sizing.Of(0, sysmon.Processors()).LogWorkers(), // the heap size, here 0, does not matter for this
	}
	a.logDirs, err = storage.Open(settings, env.FS, commitlog.NewFileCache(openFiles), env.Logger)
	if err != nil {
		return err
	}
	a.meta = a.logDirs.Directories.Meta()
	a.cleanups = append(a.cleanups, a.logDirs.Stop)
	return nil
}
