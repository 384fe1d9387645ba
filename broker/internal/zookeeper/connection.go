// Package zookeeper connects a broker to its ZooKeeper. It runs the embedded server if none is configured,
// holds the session, determines the broker's identity, and keeps the broker registered.
package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/fanout"
	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Config is what a Connection needs.
type Config struct {
	Settings config.ZooKeeper
	JAASFile string         // the file with the credentials for ZooKeeper, for error messages
	Dirs     *storage.Store // the log directories; they hold the embedded store and SessionFile
	Env      hostenv.Env
	// ServerLogger and SessionLogger are the loggers of the embedded server and of the client.
	ServerLogger, SessionLogger *slog.Logger
	Failed                      func(error) // called if the embedded server cannot write its store
}

// Connection is a broker's connection to ZooKeeper. It saves its session on disk, in SessionFile. After a crash, the next process
// can then close that session, and need not wait until the broker's old registration expires.
//
// One goroutine calls StartEmbedded, StartSession and Identify in this order, and later StopSession and
// StopEmbedded. After StartSession, the other methods are safe for concurrent use.
type Connection struct {
	cfg Config

	embedded *Embedded // nil if ZooKeeper is not embedded
	store    Store     // the file of the embedded ZooKeeper

	session     *session.Client
	client      *zkmeta.Client
	events      fanout.Subscribers[session.Event]
	predecessor *predecessor // writes SessionFile, and closes the session of the previous process
	hasCluster  bool         // Identify has found or created a cluster
}

// NewConnection returns a connection that has not started.
func NewConnection(cfg Config) *Connection { return &Connection{cfg: cfg} }

// StartEmbedded starts the embedded ZooKeeper, unless another one is configured.
func (c *Connection) StartEmbedded(ctx context.Context) (err error) {
	if !c.cfg.Settings.Embedded {
		return nil
	}
	if c.store, err = FindStore(c.cfg.Env, c.cfg.Dirs); err != nil {
		return err
	}
	c.embedded, err = StartEmbedded(ctx, c.cfg.Env.WithLogger(c.cfg.ServerLogger), c.cfg.Settings, c.store.Path, c.cfg.Failed)
	return err
}

// StopEmbedded stops the embedded ZooKeeper, if there is one.
func (c *Connection) StopEmbedded(ctx context.Context) error {
	if c.embedded == nil {
		return nil
	}
	err := c.embedded.Stop(ctx)
	if err != nil {
		return err
	}
	if c.hasCluster {
		return nil
	}
	// The start has failed before Identify found or created a cluster. If this process has created the store and it is still empty,
	// remove it, so that the next start does not take it for an existing one.
	return c.store.RemoveIfNew(c.cfg.Env)
}

// StartSession opens the session. It then closes the session that a killed process has left behind.
func (c *Connection) StartSession(ctx context.Context) error {
	env := c.cfg.Env
	cfg, err := SessionConfig(env.WithLogger(c.cfg.SessionLogger), c.cfg.Settings, c.embedded)
	if err != nil {
		return err
	}
	if c.session, err = session.New(cfg); err != nil {
		return err
	}
	c.client = zkmeta.New(c.session)
	c.session.OnSession(c.events.Publish)
	c.predecessor = &predecessor{store: c.cfg.Dirs, session: cfg, embedded: c.embedded != nil, fileID: env.FileID, logger: env.Logger}
	err = c.session.Start(ctx)
	if err == nil {
		err = c.checkSession(ctx)
	}
	switch {
	case NeedsSASL(err):
		return ErrNeedsSASL
	case errors.Is(err, session.ErrAuthFailed):
		return fmt.Errorf("%w; the credentials are in the section Client of %s", err, c.cfg.JAASFile)
	case err != nil:
		return err
	}
	// Close the old session last, once it is known that ZooKeeper can be reached.
	c.predecessor.closeSession(ctx)
	return nil
}

// checkSession checks that this broker has access to the znodes, and that no KRaft controller has taken the cluster over. If a
// check fails, it stops the session, because the broker does not call StopSession after StartSession has failed.
func (c *Connection) checkSession(ctx context.Context) error {
	err := c.client.Cluster.CheckAccess(ctx)
	if err == nil {
		err = c.client.Election.CheckNoKRaft(ctx)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = c.session.Stop(ctx) // a failure does no harm: the session owns no znode yet, and will expire
	}
	return err
}

// StopSession closes the session, which removes this broker's registration. If ZooKeeper does not
// respond, it returns no error: the shutdown is still clean, and the next process closes the session.
func (c *Connection) StopSession(ctx context.Context) error {
	if err := c.session.Stop(ctx); err != nil {
		c.cfg.Env.Logger.Warn("ZooKeeper does not respond: "+
			"this broker stays registered until it is started again or the session expires", "err", err)
		return nil
	}
	return c.cfg.Dirs.Directories.SaveState(SessionFile, nil) // the next process has no session to close
}

// Client returns the client for Kafka's znodes.
func (c *Connection) Client() *zkmeta.Client { return c.client }

// SessionConfig returns the configuration with which the session connects.
func (c *Connection) SessionConfig() session.Config { return c.predecessor.session }

// OnSession subscribes to the events of the session. on must not block.
func (c *Connection) OnSession(on func(session.Event)) { c.events.Add(on) }

// IsAlone reports whether ZooKeeper is embedded and does not listen on the network, so that no other broker can join.
func (c *Connection) IsAlone() bool {
	return c.cfg.Settings.Embedded && c.cfg.Settings.EmbeddedListen == ""
}

// IsLost reports whether the session is disconnected.
func (c *Connection) IsLost() bool {
	_, lost := c.session.DisconnectedSince()
	return lost
}

// String says where ZooKeeper is, for people.
func (c *Connection) String() string {
	if c.cfg.Settings.Embedded {
		return "this broker (embedded)"
	}
	return strings.Join(c.cfg.Settings.Servers, ",") + c.cfg.Settings.Chroot
}
