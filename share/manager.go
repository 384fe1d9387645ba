package share

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// Manager has the share sessions and share-partitions of a broker. It is safe for concurrent use.
type Manager struct {
	cfg      Config
	began    time.Time // the time of New; see the method now
	memory   memory
	sessions sessions
	// refusedSessions counts the sessions that were refused because of MaxSessions.
	refusedSessions budget.Shortages
	claims          foreignClaims // the members that other brokers have claimed
	silences        silences      // the brokers that have not responded to this broker's last claim
	batches         *batchCache   // decoded batches of the logs
	// deadLetterSlots limits the share-partitions that hold dead letters in memory.
	deadLetterSlots *budget.Slots
	// These limit the log lines about refused sessions, and about errors of DescribeGroups and SendClaim.
	refusals, groupFailures, claimFailures loglimit.Limit

	ctx             context.Context // ends with Stop
	cancel          context.CancelFunc
	running         sync.WaitGroup
	holderCheckOnce sync.Once // starts the periodic check of the sessions that hold records, when the first session opens

	mu         sync.RWMutex
	partitions map[string]map[PartitionID]*partition // by group
}

// New returns a Manager that is ready for requests. The caller must stop it.
func New(cfg Config) (*Manager, error) {
	if !cfg.isComplete() {
		return nil, errors.New("share: the configuration is not complete")
	}
	m := &Manager{
		cfg:             cfg,
		began:           time.Now(),
		partitions:      map[string]map[PartitionID]*partition{},
		deadLetterSlots: budget.NewSlots(cfg.LetterWriters),
	}
	m.memory.Limit = cfg.MemoryBytes
	m.refusals.Max = 1 // each of these three allows one log line in each loglimit.Window
	m.groupFailures.Max = 1
	m.claimFailures.Max = 1
	m.claims.limit = cfg.MaxClaims
	m.claims.leases = map[sessionKey]map[uint64]time.Duration{}
	m.silences.byBroker = map[int32]silence{}
	m.batches = newBatchCache(cfg.MemoryBytes, cfg.Decoders)
	m.sessions.byKey = map[sessionKey]*session{}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.every(unattendedInterval, m.checkUnattended)
	return m, nil
}

// Stop drops all share-partitions. It stores nothing: the next leader delivers acquired records again.
func (m *Manager) Stop(ctx context.Context) error {
	m.mu.Lock() // so that no goroutine is spawned and no share-partition is added after this point
	m.cancel()
	m.mu.Unlock()
	for _, p := range m.all() {
		p.close(errStopped)
	}
	if err := async.WaitGroup(ctx, &m.running); err != nil {
		return errors.New("share: a share-partition has not stopped; its disk may hang")
	}
	return nil
}

var errStopped = fmt.Errorf("the broker stops: %w", kerr.NotLeaderForPartition)

// now returns the time since New, which is the clock of all queues. It does not follow changes of the wall clock.
func (m *Manager) now() time.Duration { return time.Since(m.began) }

// origin returns the wall-clock time at which m.now() was 0. That is m.began, unless the wall clock has been adjusted since.
func (m *Manager) origin() time.Time {
	now := time.Now()
	elapsed := now.Sub(m.began)       // on the monotonic clock
	return now.Round(0).Add(-elapsed) // Round(0) removes the monotonic reading, and leaves the wall clock
}

// spawn runs f in a goroutine for which Stop waits. After Stop it does nothing.
func (m *Manager) spawn(f func()) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.ctx.Err() == nil {
		m.running.Go(f)
	}
}

// every calls f at an interval until Stop.
func (m *Manager) every(interval time.Duration, f func()) {
	m.spawn(func() { async.Every(m.ctx, interval, func(time.Time) { f() }) })
}
