package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Start registers the broker in ZooKeeper for the first time, and from then on in each new session. It fails if another broker has
// registered one of its addresses.
//
// If this broker id is registered already, the registration belongs to another running broker, or to a dead process whose
// session could not be closed. The registration of a dead process expires within the session timeout, so Start waits for up to
// that time and a small margin.
func (r *Registration) Start(ctx context.Context, node zkmeta.BrokerRegistration) error {
	r.node.Store(&node)
	if err := r.checkAddresses(ctx); err != nil {
		return err
	}
	deadline := time.Now().Add(r.maxWait)
	logged := false
	for {
		err := r.Register(ctx, r.session.SessionID())
		if err == nil {
			r.running.Go(r.renew)
			return nil
		}
		if !errors.Is(err, zkmeta.ErrBrokerIDInUse) {
			return err
		}
		if !time.Now().Before(deadline) {
			return fmt.Errorf("broker id %d is in use by another running broker (its registration outlasted the session "+
				"timeout); give this one another broker.id: %w", r.node.Load().ID, err)
		}
		if !logged {
			logged = true
			r.logger.Warn("waiting for the registration of a previous process with this broker.id to expire",
				"id", r.node.Load().ID, "at most", r.maxWait)
		}
		if err := r.awaitExpiry(ctx, deadline); err != nil {
			return err
		}
	}
}

// awaitExpiry waits until the registration with this broker's id may be gone, or until the deadline.
func (r *Registration) awaitExpiry(ctx context.Context, deadline time.Time) error {
	changed := make(chan struct{}, 1)
	watch := session.NewWatch(func(session.WatchEvent) { async.Signal(changed) })
	live, unreadable, err := r.zk.List(ctx, watch)
	if err != nil {
		return err
	}
	idInUse := slices.ContainsFunc(live, func(b zkmeta.LiveBroker) bool { return b.ID == r.node.Load().ID })
	if len(unreadable) == 0 && !idInUse { // an unreadable registration could be the one with this id
		return nil
	}
	select {
	case <-changed:
	case <-time.After(time.Until(deadline)):
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// checkAddresses returns an error if another broker has registered one of our addresses. Only one
// broker can listen there, and it would get the requests for both.
func (r *Registration) checkAddresses(ctx context.Context) error {
	ours, by, err := r.Taken(ctx, r.node.Load().Endpoints)
	if err == nil && ours != nil {
		return fmt.Errorf("advertised listener %s at %s:%d is registered by broker %d already; "+
			"advertise another address (a broker that was killed stays registered until its session expires)",
			ours.Listener, ours.Host, ours.Port, by)
	}
	return err
}

// Taken returns the first endpoint that another broker has registered, and that broker's id. It returns
// nil if there is none.
func (r *Registration) Taken(ctx context.Context, endpoints []zkmeta.Endpoint) (taken *zkmeta.Endpoint, by int32, err error) {
	live, _, err := r.zk.List(ctx, nil)
	if err != nil {
		return nil, 0, err
	}
	for _, b := range live {
		if b.ID == r.node.Load().ID {
			continue
		}
		for _, theirs := range b.Endpoints {
			for i, ours := range endpoints {
				if theirs.Host == ours.Host && theirs.Port == ours.Port {
					return &endpoints[i], b.ID, nil
				}
			}
		}
	}
	return nil, 0, nil
}
