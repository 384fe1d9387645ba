package listener

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// opener opens new listeners while the broker runs. It remembers its steps, so that it can undo them.
type opener struct {
	set       *Set
	plan      listenerPlan
	opened    []Bound
	displaced map[string]Bound // by name: old listeners that were closed to free their ports
}

// openListeners opens the new listeners of a plan. After an error none of them is open, and the old listeners serve again.
func (s *Set) openListeners(ctx context.Context, cfg *config.Broker, plan listenerPlan) ([]Bound, error) {
	o := opener{set: s, plan: plan, displaced: map[string]Bound{}}
	for _, l := range plan.open {
		if err := o.open(ctx, cfg, l); err != nil {
			return nil, o.undo(ctx, err)
		}
	}
	return o.opened, nil
}

func (o *opener) open(ctx context.Context, cfg *config.Broker, l config.Listener) error {
	sec, err := o.set.secure(cfg, l)
	if err != nil {
		return fmt.Errorf("listener %s: %w", l.Name, err)
	}
	b, err := o.bind(ctx, l)
	if err != nil {
		return cannotBind(l, err)
	}
	b.security = sec
	if err := o.set.server.Add(o.set.forServer(b)); err != nil {
		b.socket.Close()
		return err
	}
	o.opened = append(o.opened, b)
	return nil
}

// bind opens the socket of l. If the port belongs to a listener that the plan closes anyway, bind closes that one first.
func (o *opener) bind(ctx context.Context, l config.Listener) (Bound, error) {
	b, err := listen(ctx, o.set.deps.Env, l)
	replaced := o.plan.indexOfReplaced(l)
	if !errors.Is(err, syscall.EADDRINUSE) || replaced < 0 {
		return b, err
	}
	old := o.plan.close[replaced]
	o.set.server.Remove(old.socket)
	o.displaced[old.Name] = old
	return listenWithRetry(ctx, o.set.deps.Env, l)
}

// undo closes the new listeners, and opens the displaced ones again. It returns err, with its own errors added.
func (o *opener) undo(ctx context.Context, err error) error {
	for _, b := range o.opened {
		o.set.server.Remove(b.socket)
	}
	for _, old := range o.displaced {
		if reopenErr := o.set.reopen(ctx, old); reopenErr != nil {
			err = fmt.Errorf("%w; and the old listener %s cannot be opened again: %w", err, old.Name, reopenErr)
		}
	}
	return err
}

// reopen gives a closed listener a new socket at its old address.
func (s *Set) reopen(ctx context.Context, old Bound) error {
	reopened, err := listenWithRetry(ctx, s.deps.Env, old.Listener)
	if err != nil {
		return err
	}
	reopened.security = old.security
	if err := s.server.Add(s.forServer(reopened)); err != nil {
		reopened.socket.Close()
		return err
	}
	s.replaceSocket(old.socket, reopened.socket)
	return nil
}

// listenWithRetry opens a socket on a port that another listener of this broker is just leaving. It tries for about 200 ms.
func listenWithRetry(ctx context.Context, env hostenv.Env, l config.Listener) (b Bound, err error) {
	for range 20 {
		b, err = listen(ctx, env, l)
		if !errors.Is(err, syscall.EADDRINUSE) {
			return b, err
		}
		if err := async.Sleep(ctx, 10*time.Millisecond); err != nil {
			return b, err
		}
	}
	return b, err
}
