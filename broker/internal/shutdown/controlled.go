// Package shutdown is the broker's side of a controlled shutdown.
package shutdown

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Controlled asks the controller to move the leaderships of this broker to other brokers
// before it stops. Otherwise the partitions would have no leader until the controller notices that
// the broker is gone. A failure never keeps the broker from stopping: the remaining leaderships
// fail over as after a crash.
type Controlled struct {
	BrokerID int32
	Epoch    func() int64 // the epoch of this broker's registration
	Settings config.Shutdown
	View     *cluster.View
	Send     func(ctx context.Context, controller int32, req kmsg.Request) (kmsg.Response, error)
	Leads    func() bool // whether this broker leads partitions that have other replicas
	// Prepare waits for the in-sync replicas to replicate every record that this broker has acknowledged to a producer. It
	// returns false if they do not catch up.
	Prepare func(context.Context) bool
	Logger  *slog.Logger
}

// Run hands over the leaderships, and then keeps the broker serving for a moment, so that clients learn of the new leaders.
// If the handover fails, Run only logs that, and still returns nil. It does nothing if it is disabled, or this is the only broker.
func (s *Controlled) Run(ctx context.Context) error {
	if !s.Settings.Controlled || s.alone(s.View.Snapshot()) {
		return nil
	}
	began := time.Now()
	led := s.Leads()
	if !s.Prepare(ctx) {
		s.Logger.Warn("in-sync replicas are too far behind; records that were acknowledged with acks=1 may get lost")
	}
	var err error
	for try := range s.Settings.Tries {
		controller := s.View.Snapshot().ControllerID()
		err = s.request(ctx, controller)
		if err == nil {
			s.awaitRoles(ctx)
			s.Logger.Info("handed over all leaderships to other brokers", "took", time.Since(began).Round(time.Millisecond))
			if led { // otherwise no client needs to be redirected
				s.linger(ctx)
			}
			return nil
		}
		if errors.Is(err, kerr.UnsupportedVersion) {
			break // another try would fail in the same way
		}
		if try == s.Settings.Tries-1 {
			break // do not pause after the last try
		}
		s.Logger.Info("cannot hand over all leaderships yet", "err", err, "retry in", s.Settings.RetryBackoff)
		if giveUp := s.pause(ctx, controller); giveUp {
			break
		}
	}
	s.Logger.Warn("stopping without having handed over all leaderships; the partitions fail over as after a crash", "err", err)
	return nil
}

// maxRolesWait is how long a broker waits for its new roles after the controller has moved its leaderships. The roles come
// in a LeaderAndIsr request, which says that this broker no longer leads.
const maxRolesWait = 5 * time.Second

// awaitRoles waits until the broker knows that others lead. The controller's response can arrive before the
// new roles. If the broker closed its connections at once, it would miss the roles, and still act as the leader. Writes
// that wait for other replicas would wait in vain, because those replicas already follow the new leaders.
func (s *Controlled) awaitRoles(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxRolesWait)
	defer cancel()
	for s.Leads() {
		if async.Sleep(ctx, 10*time.Millisecond) != nil {
			s.Logger.Warn("the controller has moved all leaderships, but has not sent this broker its new roles")
			return
		}
	}
}

// linger keeps the broker serving for a short while after the handover. Busy clients then learn the new leaders from its
// responses (KIP-951). If it closed their connections instead, they would pause and ask for metadata. linger ends early when no
// other broker is left.
func (s *Controlled) linger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.Settings.Linger)
	defer cancel()
	_, _ = s.View.Wait(ctx, s.alone) // the time-out is the usual end
}

func (s *Controlled) alone(snapshot *cluster.Snapshot) bool {
	return !slices.ContainsFunc(snapshot.Brokers(), func(b cluster.Broker) bool { return b.ID != s.BrokerID })
}

func (s *Controlled) request(ctx context.Context, controller int32) error {
	if controller < 0 {
		return errors.New("no controller is known")
	}
	req := kmsg.NewPtrControlledShutdownRequest()
	req.BrokerID = s.BrokerID
	req.BrokerEpoch = s.Epoch()
	response, err := s.Send(ctx, controller, req)
	if err != nil {
		return fmt.Errorf("controller %d: %w", controller, err)
	}
	resp := response.(*kmsg.ControlledShutdownResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return fmt.Errorf("controller %d: %w", controller, err)
	}
	if n := len(resp.PartitionsRemaining); n > 0 {
		p := resp.PartitionsRemaining[0]
		return fmt.Errorf("controller %d found no other leader for %s-%d and %d more", controller, p.Topic, p.Partition, n-1)
	}
	return nil
}

// pause waits until the next try, or until another controller is elected. It returns true if no
// further try makes sense.
func (s *Controlled) pause(ctx context.Context, controller int32) bool {
	bounded, cancel := context.WithTimeout(ctx, s.Settings.RetryBackoff)
	defer cancel()
	snapshot, _ := s.View.Wait(bounded, func(snapshot *cluster.Snapshot) bool {
		newController := snapshot.ControllerID() >= 0 && snapshot.ControllerID() != controller
		return s.alone(snapshot) || newController
	})
	return ctx.Err() != nil || s.alone(snapshot)
}
