package review

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Monitor protects one broker's logs during a review, of which it keeps the current state. The broker's other parts ask the Monitor
// before they delete or hide records.
//
// Call Open before the logs are opened, Check once they are open, and Start before the broker registers. The methods are safe for
// concurrent use, and only those with a context wait for ZooKeeper.
type Monitor struct {
	cfg Config
	zk  *zkmeta.Client

	state   atomic.Pointer[State]
	checked atomic.Bool   // Check has ended, or there is no review; until then, IsOnHold is true for all topics
	reading *budget.Slots // a lock that Refresh holds, so that an older state cannot replace a newer one

	mu       sync.Mutex
	diverged map[protocol.TopicPartition]bool // logs with records from before the restore that their leader lacks

	// needsRoles means that the Monitor has deleted logs, and has yet to call Hooks.ResendRoles. Only the goroutine of Start uses it.
	needsRoles bool

	wakeup  chan struct{} // wakes the goroutine of Start; holds at most one signal
	watch   *session.Watch
	running async.Group
}

// Config is what a Monitor needs.
type Config struct {
	BrokerID int32
	// ExpectLogs means that this broker should have a log for each replica that the restored state assigns to it. A missing log
	// then suggests that the partition has moved to another broker since the backup. It is false for new log directories, and if the
	// cluster cannot have other brokers.
	ExpectLogs bool
	// IsInternal reports whether a topic belongs to a coordinator.
	IsInternal  func(topic string) bool
	ShareTopics ShareTopics
	Settings    *config.Settings
	Store       *storage.Store
	Logger      *slog.Logger
}

// ShareTopics returns the share group and the topics that a record of __consumer_offsets names. Check uses it to find the
// share groups that read a topic. The broker passes group.ShareTopicsOf.
type ShareTopics func(key, value []byte) (group string, topics []string, ok bool)

// Open reads the review. If there is none, none can begin while this broker runs, because a restore needs all brokers stopped.
func Open(ctx context.Context, cfg Config, zk *zkmeta.Client) (*Monitor, error) {
	m := &Monitor{
		cfg:      cfg,
		zk:       zk,
		reading:  budget.NewSlots(1),
		diverged: map[protocol.TopicPartition]bool{},
		wakeup:   make(chan struct{}, 1),
	}
	m.watch = session.NewWatch(func(session.WatchEvent) { m.wake() })
	s, err := Read(ctx, zk.Session())
	if err != nil {
		return nil, err
	}
	m.state.Store(s)
	m.checked.Store(!s.Exists())
	return m, nil
}

// Check compares this broker's logs with the restored state, and reports the differences.
func (m *Monitor) Check(ctx context.Context) error {
	s := m.state.Load()
	if !s.Exists() {
		return nil
	}
	if err := (checker{m.cfg, m.zk}).run(ctx, s); err != nil {
		return fmt.Errorf("compare the logs with the restored state: %w", err)
	}
	if err := m.Refresh(ctx); err != nil {
		return err
	}
	m.checked.Store(true)
	for _, p := range m.Problems() {
		m.cfg.Logger.Warn("the restore is not complete", "problem", p.What, "topics", p.Affected, "advice", p.Do)
	}
	return nil
}

// Refresh reads the review if it has changed.
func (m *Monitor) Refresh(ctx context.Context) error {
	if !m.state.Load().Exists() {
		return nil
	}
	if err := m.reading.Acquire(ctx); err != nil {
		return err
	}
	defer m.reading.Release()
	s, err := readChanged(ctx, m.zk.Session(), m.state.Load(), m.watch)
	if err != nil {
		return err
	}
	if previous := m.state.Swap(s); previous != s {
		m.wake()
	}
	return nil
}

const refreshLimit = 2 * time.Second

// tryRefresh is Refresh for callers that can go on with the last state if ZooKeeper does not respond.
func (m *Monitor) tryRefresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshLimit)
	defer cancel()
	_ = m.Refresh(ctx) // the goroutine of Start also calls Refresh, and logs its errors
}

// Problems returns what waits for the operator in the whole cluster.
func (m *Monitor) Problems() []diagnose.Problem {
	if s := m.state.Load(); s.Exists() {
		return slices.Clone(s.problems())
	}
	return nil
}

// Describe says which decisions of the operator each topic needs. If any topic seems to be on hold, it reads the
// review again first, because the operator may just have decided.
func (m *Monitor) Describe(ctx context.Context, topics []string) map[string]diagnose.RestoredTopic {
	if slices.ContainsFunc(topics, m.state.Load().isOnHold) {
		m.tryRefresh(ctx)
	}
	s := m.state.Load()
	described := map[string]diagnose.RestoredTopic{}
	for _, topic := range topics {
		described[topic] = s.describeTopic(topic)
	}
	return described
}

// Forget removes topics from the review. The controller calls it before it removes the znodes of deleted topics.
// The brokers' reports on their logs stay.
func (m *Monitor) Forget(ctx context.Context, topics []string) error {
	s := m.state.Load()
	var ops []session.Op
	neededDecision := false
	for _, name := range topics {
		if t, restored := s.Topics[name]; restored {
			ops = append(ops, session.Delete(TopicPath(name), session.AnyVersion))
			hasOpenReports := !t.Confirmed && len(s.Reports[name]) > 0 // brokers have reported logs that differ from the backup
			if t.needsConfirmation() || hasOpenReports {
				neededDecision = true
			}
		}
	}
	// The other brokers must read the review again if a topic still needed a decision. They watch Path, so write it unchanged.
	if neededDecision {
		ops = append(ops, session.Set(Path, Encode(s.Root), session.AnyVersion))
	}
	if len(ops) == 0 {
		return nil
	}
	for _, r := range m.zk.Session().Do(ctx, currentSession, ops...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return fmt.Errorf("remove deleted topics from %s: %w", Path, r.Err)
		}
	}
	return nil
}
