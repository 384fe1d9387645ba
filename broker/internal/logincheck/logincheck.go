// Package logincheck finds the brokers at which this one cannot authenticate as a broker. An attempt is one trial login at a listener
// of another broker.
//
// It opens connections of its own. The connections of replication and of the controller would hide failures: they exist
// only while they have work, they outlive a change of credentials, and they show a refused certificate or a missing
// right only in later requests.
package logincheck

import (
	"context"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// tick is the time between two rounds. It is short, because brokers soon remove the registration of a new broker at which they
	// cannot log in. The first attempt must come before that.
	tick = time.Second
	// retryTime is the least time between two attempts at the same listener, unless its broker has registered again.
	retryTime = 3 * time.Second
	// recheckTime is the least time after which a successful login is tried again. A large cluster waits longer.
	recheckTime  = time.Minute
	attemptLimit = 5 * time.Second // the time limit of one attempt
	maxAttempts  = 8               // how many attempts run at a time
)

// Config has what a Checker needs.
type Config struct {
	BrokerID   int32
	Settings   *config.Broker
	Membership func() *zkmeta.Membership // the brokers as ZooKeeper lists them; it may return nil
	Dial       func(context.Context, cluster.Endpoint) (net.Conn, error)
	Logger     *slog.Logger
}

// Checker logs in at each other broker from time to time. It leaves out listeners without TLS, SASL and ACLs, which refuse
// nobody. Other parts of the broker connect through [Checker.Dial], so that the Checker learns of their new connections.
// It is safe for concurrent use.
type Checker struct {
	cfg     Config
	running async.Group
	wake    chan struct{} // signalled when another part of the broker has dialed

	logins loginTable
}

// target is a listener of another broker at which to log in.
type target struct {
	key
	epoch       int64
	endpoint    cluster.Endpoint
	knowsProbes bool // the broker responds to probes (see attempt)
}

// New returns a checker that has not started.
func New(cfg Config) *Checker {
	return &Checker{
		cfg:    cfg,
		wake:   make(chan struct{}, 1),
		logins: loginTable{byKey: map[key]login{}, dialed: map[cluster.Endpoint]bool{}},
	}
}

// Start begins the attempts.
func (c *Checker) Start(context.Context) error {
	c.running.Go(c.run)
	return nil
}

// run makes a round of attempts at each tick. If there is no listener to try and no failure, as in a cluster of one broker,
// it pauses for recheckTime. A call of Dial, such as the connection to a broker that has just joined, ends the pause.
func (c *Checker) run(ctx context.Context) {
	for async.Sleep(ctx, tick) == nil {
		m := c.cfg.Membership()
		if m == nil {
			continue
		}
		c.round(ctx, m)
		if len(c.targets(m)) > 0 || len(c.Failures()) > 0 {
			continue
		}
		select {
		case <-c.wake:
		case <-time.After(recheckTime):
		case <-ctx.Done():
		}
	}
}

// Stop ends the attempts.
func (c *Checker) Stop(ctx context.Context) error { return c.running.StopWithin(ctx) }

// Dial wraps Config.Dial for the other parts of the broker. They dial again after a failure, so each call is a hint that a
// login may fail, and brings the next attempt forward.
func (c *Checker) Dial(ctx context.Context, e cluster.Endpoint) (net.Conn, error) {
	c.logins.noteDial(e)
	async.Signal(c.wake)
	return c.cfg.Dial(ctx, e)
}

// Failures returns the logins that fail, by broker and listener.
func (c *Checker) Failures() diagnose.FailedLogins { return c.logins.failures() }

func (c *Checker) round(ctx context.Context, m *zkmeta.Membership) {
	c.forgetStopped(m)
	// The pause grows with the cluster, so that on average only one broker is rechecked in each retryTime.
	recheck := max(recheckTime, retryTime*time.Duration(len(m.Brokers)))
	var attempts errgroup.Group
	attempts.SetLimit(maxAttempts)
	for _, t := range c.logins.takeDue(c.targets(m), recheck) {
		attempts.Go(func() error {
			err := c.attempt(ctx, t)
			if ctx.Err() == nil {
				c.record(t, err)
			}
			return nil
		})
	}
	_ = attempts.Wait() // each goroutine has passed its error to c.record
}

// forgetStopped forgets the brokers without a ZooKeeper session. It keeps a broker that has only lost its registration. The other
// brokers remove a registration if they cannot reach the broker, and the failed login may be the reason.
func (c *Checker) forgetStopped(m *zkmeta.Membership) {
	hasSession := map[int32]bool{}
	for _, b := range m.Brokers {
		hasSession[b.ID] = true
	}
	for _, member := range m.Members { // unlike m.Brokers, this also lists the brokers without a registration
		hasSession[member.Broker] = true
	}
	c.logins.keepOnly(hasSession)
}

// targets returns the listeners of other brokers that this one uses, and that can refuse it.
func (c *Checker) targets(m *zkmeta.Membership) (all []target) {
	settings := c.cfg.Settings
	for _, b := range m.Brokers {
		for _, name := range []string{settings.InterBroker, settings.ControlPlane} {
			e, found := cluster.EndpointOf(b, name)
			canRefuse := e.SecurityProtocol != "PLAINTEXT" || settings.Authorizer.Enabled
			if found && b.ID != c.cfg.BrokerID && canRefuse {
				all = append(all, target{
					key:         key{b.ID, name},
					epoch:       b.Epoch,
					endpoint:    e,
					knowsProbes: b.Features[feature.Failover].Max > 0,
				})
			}
		}
	}
	return all
}

// record keeps the result of an attempt, and logs a change.
func (c *Checker) record(t target, err error) {
	current := login{epoch: t.epoch, triedAt: time.Now(), worked: err == nil}
	if err != nil && !isNetworkError(err) { // a network error says nothing about the login
		current.failure = new(c.describe(t, err))
	}
	before := c.logins.record(t.key, current)

	causeChanged := current.failure != nil && (before == nil || before.Cause != current.failure.Cause)
	switch {
	case current.worked && before != nil:
		c.cfg.Logger.Info("this broker can authenticate at another one again", "broker", t.broker, "listener", t.listener)
	case causeChanged:
		c.cfg.Logger.Warn("this broker cannot authenticate at another one", "broker", t.broker, "listener", t.listener,
			"err", err, "advice", current.failure.Problem().Do)
	}
}
