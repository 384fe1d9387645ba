package failover

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Agent runs fail-over in one broker. An Agent is safe for concurrent use.
//
// One goroutine ticks the state machine and applies its state to the host. A second one reads and writes ZooKeeper (see
// writer). Each peer has a further goroutine that sends probes (see prober). A goroutine that blocks thus delays no other.
type Agent struct {
	cfg     Config
	host    Host
	began   time.Time
	running async.Group
	wake    chan struct{}
	writer  writer
	events  eventLog

	// Only the tick goroutine uses these two fields.
	reported         cluster.LinkReport // the last report that was passed to the controller
	lastTrafficCheck machine.Time       // when addTraffic last looked for stalled requests

	// While the other brokers may be replacing this one, it must not acknowledge a record that no other replica has. While the broker
	// is unconfirmed, produce requests with acks=1 are held back.
	confirmedUntil  atomic.Int64 // a lock-free copy of Machine.ConfirmedUntil
	timeout         atomic.Int64 // a lock-free copy of Machine.Timeout
	mustReleaseAcks atomic.Bool  // the broker has been confirmed again, so the next tick completes those requests

	restriction atomic.Int32 // how far the listeners are closed; see listeners.go
	// newestRole is the last entry of LeaderAndIsr that the broker has got. Metadata requests wait until the metadata cache shows it.
	newestRole atomic.Pointer[role]

	mu          sync.Mutex // never held while waiting
	machine     *machine.Machine
	probers     map[zkmeta.MemberID]*prober
	changed     chan struct{} // closed after the next input to the state machine; nil if nobody waits
	lastCheckAt machine.Time  // when a Metadata request last started a round of probes
}

// New returns an agent that has not started. It already responds to probes.
func New(cfg Config) *Agent {
	a := &Agent{
		cfg:     cfg,
		began:   time.Now(),
		wake:    make(chan struct{}, 1),
		machine: machine.New(cfg.BrokerID),
		probers: map[zkmeta.MemberID]*prober{},
		events:  eventLog{logger: cfg.Logger},
	}
	a.writer.init(a)
	a.confirmedUntil.Store(int64(machine.Forever))
	return a
}

// Start begins to watch the cluster. The broker must have registered in ZooKeeper before.
func (a *Agent) Start(host Host) {
	a.host = host
	a.running.Go(a.run)
	a.running.Go(a.writer.run)
}

const leaveTimeout = 2 * time.Second

// Stop ends the membership, so that the broker is not evicted when it closes its listeners.
func (a *Agent) Stop(ctx context.Context) error {
	if err := a.running.StopWithin(ctx); err != nil {
		return err
	}
	var self zkmeta.MemberID
	var isMember bool
	a.withMachine(func(machine.Time) {
		self = a.machine.Self()
		isMember = a.machine.IsMember()
	})
	if _, disconnected := a.cfg.ZooKeeper.Session().DisconnectedSince(); disconnected {
		return nil // ZooKeeper cannot be told, and the stop does not wait for it
	}
	if !isMember {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := a.cfg.ZooKeeper.Members.Leave(ctx, self); err != nil {
		a.cfg.Logger.Info("the other brokers may evict this one while it stops", "err", err)
	}
	return nil
}

// OnSession handles an event of the ZooKeeper session. It returns at once.
func (a *Agent) OnSession(e session.Event) {
	if e.Kind == session.Connected {
		a.writer.requestRead()
	}
	async.Signal(a.wake)
}

// OnSettings applies a change of the fail-over timeout in the broker's settings. It returns at once.
func (a *Agent) OnSettings() { async.Signal(a.wake) }

// Unconfirmed reports whether this broker may have been replaced without knowing it. It must then not acknowledge a record
// that no other replica has. Unconfirmed takes no lock.
func (a *Agent) Unconfirmed() bool {
	until := machine.Time(a.confirmedUntil.Load())
	return until != machine.Forever && a.now() > until
}

// EvictionTimeout returns the silence after which other brokers can evict this one, or 0 if they cannot. It takes no lock.
func (a *Agent) EvictionTimeout() time.Duration {
	if machine.Time(a.confirmedUntil.Load()) == machine.Forever {
		return 0
	}
	return time.Duration(a.timeout.Load())
}

// Yields reports whether this broker should let others go first in a controller election, because its links to other brokers fail.
func (a *Agent) Yields() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.machine.Yields()
}

func (a *Agent) now() machine.Time { return time.Since(a.began) }

// withMachine calls use with the lock held, so that use can read or change the state machine. Then it wakes the goroutines that
// must react to a change.
func (a *Agent) withMachine(use func(now machine.Time)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	m := a.machine
	oldState := m.State()
	wasMember := m.IsMember()
	now := a.now()
	use(now)
	a.timeout.Store(int64(m.Timeout()))
	a.publishConfirmation(now, m.ConfirmedUntil())
	if m.State() != oldState {
		async.Signal(a.wake)
	}
	// The writer has two jobs: it passes a changed membership on to the host, and it makes the state machine's next write to ZooKeeper.
	if m.IsMember() != wasMember || m.Next() != nil {
		async.Signal(a.writer.wake)
	}
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

// publishConfirmation stores the time until which this broker is confirmed. If it was unconfirmed before, the next tick releases the
// held produce requests.
func (a *Agent) publishConfirmation(now, until machine.Time) {
	oldUntil := machine.Time(a.confirmedUntil.Swap(int64(until)))
	if oldUntil < now && until >= now {
		a.mustReleaseAcks.Store(true)
		async.Signal(a.wake)
	}
}
