package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

const (
	// EmbeddedFile has the data of the embedded ZooKeeper, in one of the log directories. It is a
	// plain file, because Kafka does not start if a log directory has an unknown subdirectory.
	EmbeddedFile = "gracchus-zookeeper.db"
	// embeddedSocket is beside EmbeddedFile while the embedded ZooKeeper runs. Commands such as gracchus
	// user connect to it.
	embeddedSocket = "gracchus-zookeeper.sock"
	// embeddedAddress is the address of the embedded ZooKeeper inside the process.
	embeddedAddress = "embedded"
	// embeddedInFlight is how many requests may wait for the embedded ZooKeeper. Waiting requests
	// share one write to its file.
	embeddedInFlight = 1000
)

// Embedded is the ZooKeeper that a broker runs if none is configured. The broker uses it through
// the same client and znodes as any other ZooKeeper, so there is only one way to handle metadata.
type Embedded struct {
	server *zkserver.Server
	store  zkserver.Store
	inside *inproc.Listener // for the broker's own connections, which need no network

	serving sync.WaitGroup
}

// StartEmbedded runs the embedded ZooKeeper on the file at path. It listens inside the process, on a Unix socket for commands, and
// on a TCP address if one is configured. It calls failed if the store fails later. After an error, everything is stopped again.
func StartEmbedded(ctx context.Context, env hostenv.Env, cfg config.ZooKeeper, path string, failed func(error)) (e *Embedded, err error) {
	store, err := env.OpenZooKeeperStore(path)
	if err != nil {
		return nil, err
	}
	e = &Embedded{store: store, inside: inproc.Listen(embeddedAddress)}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Stop(context.WithoutCancel(ctx)))
		}
	}()
	e.server, err = zkserver.New(zkserver.Config{
		MinSessionTimeout: time.Second,
		MaxSessionTimeout: max(cfg.SessionTimeout, time.Minute),
		MaxRequestBytes:   min(maxRequestBytes(cfg), zkserver.LargestRequest),
		SASL:              saslServer(cfg),
		RequireSASL:       cfg.LoginRequired,
		Logger:            env.Logger.With("component", "zookeeper"),
	}, store)
	if err != nil {
		return e, err
	}
	if err = e.server.Start(ctx); err != nil {
		return e, err
	}
	// ServeInternal is exempt from the limits on connections and sessions, so that clients on TCP cannot lock the broker out.
	e.serve(e.inside, e.server.ServeInternal, env.Logger)
	e.serving.Go(func() {
		<-e.server.Done()
		if err := e.server.Err(); err != nil && !errors.Is(err, zkserver.ErrStopped) {
			failed(fmt.Errorf("the embedded ZooKeeper cannot write %s: %w", path, err))
		}
	})
	if env.ListenLocal != nil {
		socket := filepath.Join(filepath.Dir(path), embeddedSocket)
		if local, err := env.ListenLocal(socket); err != nil {
			env.Logger.Warn("commands cannot reach the embedded ZooKeeper while the broker runs, "+
				"unless gracchus.zookeeper.listen is set", "socket", socket, "err", err)
		} else {
			e.serve(local, e.server.ServeInternal, env.Logger)
		}
	}
	if cfg.EmbeddedListen == "" {
		return e, nil
	}
	open, err := env.Listen(ctx, cfg.EmbeddedListen)
	if err != nil {
		return e, fmt.Errorf("gracchus.zookeeper.listen %q cannot be opened: %w", cfg.EmbeddedListen, err)
	}
	env.Logger.Info("the embedded ZooKeeper accepts clients", "zookeeper", open.Addr().String())
	e.serve(open, e.server.Serve, env.Logger)
	return e, nil
}

func (e *Embedded) serve(l net.Listener, serve func(net.Listener) error, logger *slog.Logger) {
	e.serving.Go(func() {
		if err := serve(l); !errors.Is(err, zkserver.ErrStopped) {
			logger.Error("the embedded ZooKeeper no longer listens", "address", l.Addr().String(), "err", err)
		}
	})
}

// Stop stops the server and closes its store.
func (e *Embedded) Stop(ctx context.Context) error {
	var err error
	if e.server != nil {
		err = e.server.Stop(ctx)
	}
	e.inside.Close()
	e.serving.Wait()
	return errors.Join(err, e.store.Close())
}
