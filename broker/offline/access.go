// Package offline implements the commands that work on ZooKeeper and the log directories instead of sending requests to a
// broker: backup, restore, changes of users, and reading znodes. They work while the broker is stopped.
//
// A broker either uses an external ZooKeeper, or runs an "embedded" one in its own process. The embedded one keeps its data in
// a file in a log directory, its "store". A command thus has three ways to ZooKeeper: the external servers, the embedded one of
// a running broker, or an embedded one that the command starts on the store of a stopped broker.
//
// An access is a command's connection to ZooKeeper. It must be closed even if opening it has failed.
package offline

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// access is a command's connection to the ZooKeeper of a cluster. If this is the embedded ZooKeeper of a
// stopped broker, the command itself runs it until close.
type access struct {
	session  *session.Client
	place    string                        // where ZooKeeper is, for messages
	running  bool                          // the embedded ZooKeeper belongs to a broker that runs
	isNew    bool                          // no broker has used the embedded ZooKeeper yet
	meta     storage.Meta                  // the ids in the log directories; set together with logDirs
	logDirs  *storage.Store                // nil until openDirs
	cleanups []func(context.Context) error // close calls them, the last one first
}

// accessMode says what a command expects in ZooKeeper.
type accessMode int

const (
	storeRequired  accessMode = iota // the store of an embedded ZooKeeper must exist
	storeMayBeNew                    // the store may be missing if the log directories belong to no cluster yet
	storeMayBeLost                   // the store may be missing even if they belong to a cluster
)

// openAccess connects to ZooKeeper like a broker with these settings. The caller must call close, even if openAccess
// returns an error. edit, if not nil, may change the configuration of the session.
func openAccess(
	ctx context.Context, settings *config.Settings, mode accessMode, logger *slog.Logger, edit func(*session.Config),
) (a *access, err error) {
	a = &access{}
	zk, err := a.findOrStartZooKeeper(ctx, settings.Broker(), hostenv.New(logger), mode)
	if err != nil {
		return a, err
	}
	// Allow large packets. A backup may have large znodes, from a cluster that had raised ZooKeeper's size limit (jute.maxbuffer),
	// and a restore must be able to write them.
	zk.MaxPacketBytes = max(zk.MaxPacketBytes, zkserver.LargestRequest)
	if edit != nil {
		edit(&zk)
	}
	a.session, err = startSession(ctx, zk)
	return a, err
}

// startSession opens a session. It fails if ZooKeeper requires credentials and there are none.
func startSession(ctx context.Context, zk session.Config) (*session.Client, error) {
	client, err := session.New(zk)
	if err != nil {
		return nil, err
	}
	err = client.Start(ctx)
	if zookeeper.NeedsSASL(err) {
		return nil, zookeeper.ErrNeedsSASL
	}
	if err != nil {
		return nil, err
	}
	// A ZooKeeper that requires SASL still opens a session for everybody, and refuses only its requests. So try one
	// request. Other errors are ignored here, because the command meets and reports them itself.
	const currentSession = 0
	_, err = client.Do1(ctx, currentSession, session.Exists(zkmeta.BrokerIDsPath, nil))
	if zookeeper.NeedsSASL(err) {
		_ = client.Stop(ctx) // fails, because ZooKeeper also refuses the request to close the session
		return nil, zookeeper.ErrNeedsSASL
	}
	return client, nil
}

// findOrStartZooKeeper returns how to connect to ZooKeeper. It starts the embedded one if no broker runs it.
func (a *access) findOrStartZooKeeper(ctx context.Context, cfg *config.Broker, env hostenv.Env, mode accessMode) (session.Config, error) {
	zk, err := zookeeper.SessionConfig(env, cfg.ZooKeeper, nil)
	if err != nil {
		return zk, err
	}
	if !cfg.ZooKeeper.Embedded {
		a.place = "ZooKeeper at " + strings.Join(cfg.ZooKeeper.Servers, ",") + cfg.ZooKeeper.Chroot
		return zk, nil
	}
	dir, err := zookeeper.UseRunning(ctx, &zk, cfg.Storage.Dirs) // points zk to a running broker's ZooKeeper; dir is "" if none runs
	if err != nil {
		return zk, err
	}
	if dir != "" {
		a.place = "the running broker's " + filepath.Join(dir, zookeeper.EmbeddedFile)
		a.running = true
		return zk, nil
	}
	e, err := a.startEmbedded(ctx, cfg, env, mode)
	if err != nil {
		return zk, err
	}
	a.cleanups = append(a.cleanups, e.Stop)
	return zookeeper.SessionConfig(env, cfg.ZooKeeper, e)
}

// close closes the connection. If the command has started an embedded ZooKeeper, close stops it.
func (a *access) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var errs []error
	if a.session != nil {
		errs = append(errs, a.session.Stop(ctx))
	}
	for _, stop := range slices.Backward(a.cleanups) {
		errs = append(errs, stop(ctx))
	}
	a.cleanups = nil
	return errors.Join(errs...)
}
