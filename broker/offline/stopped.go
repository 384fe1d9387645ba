package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Stopped gives a command the ZooKeeper and the log directories of one broker, while no broker of the cluster runs. The
// cluster may be new.
type Stopped struct {
	Session  *session.Client
	Place    string                 // describes where the ZooKeeper is
	Existing *backup.Existing       // what ZooKeeper contains
	Store    *storage.Store         // has locked the log directories, but has not opened their logs
	Dirs     []storage.InspectedDir // the partitions in each log directory
}

// WithStopped connects to ZooKeeper, locks the log directories, and calls use.
func WithStopped(ctx context.Context, settings *config.Settings, logger *slog.Logger, use func(Stopped) error) (err error) {
	cfg := settings.Broker()
	// If root runs the command, new files belong to root, and the broker could not use them. At the end, they are therefore given
	// to the owners of the log directories.
	owners := ownersOf(cfg.Storage.Dirs)
	dirs, err := inspectLogDirs(cfg)
	if err != nil {
		return err
	}
	// openForRestore fails if a broker runs.
	opened, existing, err := openForRestore(ctx, settings, logger, backup.Inspect)
	defer func() { err = errors.Join(err, opened.close(context.WithoutCancel(ctx)), owners.giveAllFiles()) }()
	if err == nil && opened.logDirs == nil { // for an embedded ZooKeeper, openForRestore has already locked the log directories
		err = opened.openDirs(cfg, hostenv.New(logger))
	}
	if err != nil {
		return err
	}
	for _, d := range opened.logDirs.Dirs() {
		if d.Err != nil {
			return fmt.Errorf("repair the log directory %s, or remove it from log.dirs: %w", d.Path, d.Err)
		}
	}
	return use(Stopped{Session: opened.session, Place: opened.place, Existing: existing, Store: opened.logDirs, Dirs: dirs})
}

// inspectLogDirs lists the partitions in each log directory. A directory that does not exist yet is no error, and has none.
func inspectLogDirs(cfg *config.Broker) (all []storage.InspectedDir, _ error) {
	for _, dir := range cfg.Storage.Dirs {
		found, err := storage.Inspect(vfs.OS(), dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}
