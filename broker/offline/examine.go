package offline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ZooKeeperState is what a command learns about the ZooKeeper of a cluster.
type ZooKeeperState struct {
	Place   string        // describes where the ZooKeeper is
	Latency time.Duration // the duration of one read
	// Clocks says how far the clock of each running broker was ahead of ZooKeeper's when the broker
	// registered, by the broker's id.
	Clocks map[int32]time.Duration
	// Open is the address of a ZooKeeper that is open to everybody, or "". That is a security hole: the broker keeps ACLs or
	// SCRAM users there, and clients without credentials can change them.
	Open string
}

// ErrNotRunning means that a broker with an embedded ZooKeeper does not run.
var ErrNotRunning = errors.New("the broker does not run, and neither does its embedded ZooKeeper")

// ExamineZooKeeper connects to ZooKeeper like a broker with these settings. It only reads.
func ExamineZooKeeper(ctx context.Context, settings *config.Settings, logger *slog.Logger) (s ZooKeeperState, err error) {
	cfg := settings.Broker()
	sessionConfig, err := zookeeper.SessionConfig(hostenv.New(logger), cfg.ZooKeeper, nil)
	if err != nil {
		return s, err
	}
	s.Place = strings.Join(cfg.ZooKeeper.Servers, ",")
	if cfg.ZooKeeper.Embedded {
		// Point sessionConfig to the ZooKeeper inside the broker that runs with these log directories. dir has that ZooKeeper's data,
		// and is "" if no such broker runs.
		dir, err := zookeeper.UseRunning(ctx, &sessionConfig, cfg.Storage.Dirs)
		if err != nil {
			return s, err
		}
		if dir == "" {
			return s, ErrNotRunning
		}
		s.Place = "the broker in " + dir
	}
	root := sessionConfig.Chroot
	sessionConfig.Chroot = "" // a session would create its chroot, and this function must only read
	client, err := startSession(ctx, sessionConfig)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, client.Stop(context.WithoutCancel(ctx))) }()
	began := time.Now()
	const currentSession = 0 // in place of a session id
	ids, err := client.Do1(ctx, currentSession, session.Children(root+zkmeta.BrokerIDsPath, nil))
	s.Latency = time.Since(began)
	if errors.Is(err, session.ErrNoNode) {
		return s, fmt.Errorf("it has no cluster at %s/: compare zookeeper.connect with that of the other brokers", root)
	}
	if err != nil {
		return s, err
	}
	s.Open = zookeeper.OpenToAll(ctx, hostenv.New(logger), cfg)
	s.Clocks = map[int32]time.Duration{}
	for _, name := range ids.Children {
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			continue
		}
		node, err := client.Do1(ctx, currentSession, session.Get(root+zkmeta.BrokerIDPath(int32(id)), nil))
		if err != nil {
			continue // the broker has just stopped
		}
		// A broker writes the time of its own clock into its registration. Ctime is ZooKeeper's time for the same moment.
		if b, err := zkmeta.DecodeBrokerRegistration(int32(id), node.Data); err == nil && b.TimestampMS > 0 {
			s.Clocks[b.ID] = time.Duration(b.TimestampMS-node.Stat.Ctime) * time.Millisecond
		}
	}
	return s, nil
}
