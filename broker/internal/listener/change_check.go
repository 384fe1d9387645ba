package listener

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/config"
)

// check tries out the listeners of a proposed dynamic configuration, before it is written to ZooKeeper. It returns Kafka's error if an
// address is not free or is registered by another broker, or if certificates or SASL settings are not usable.
func (s *Set) check(_, next *config.Broker) error {
	ctx, cancel := context.WithTimeout(context.Background(), s.initial.ZooKeeper.SessionTimeout)
	defer cancel()
	now, advertised := s.Current()
	plan := planListeners(now, next.Listeners)
	for _, l := range plan.open {
		if plan.indexOfReplaced(l) < 0 { // a port that one of our old listeners still has cannot be tried out
			b, err := listen(ctx, s.deps.Env, l)
			if err != nil {
				return cannotBind(l, err)
			}
			b.socket.Close() // this was only a test
		}
		if _, err := s.secure(next, l); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	endpoints := endpointsOf(ctx, s.deps.Env, next, plan.stay)
	if slices.Equal(endpoints, advertised) {
		return nil
	}
	zkEndpoints := Registered(endpoints)
	taken, by, err := s.registration.Taken(ctx, zkEndpoints)
	if err != nil {
		return err
	}
	if taken != nil {
		return fmt.Errorf("requirement failed: Configured end points %s:%d in advertised listeners are already "+
			"registered by broker %d", taken.Host, taken.Port, by)
	}
	return nil
}

// cannotBind returns Kafka's error for an address that cannot be used.
func cannotBind(l config.Listener, err error) error {
	reason := err.Error()
	var number syscall.Errno
	var address *net.AddrError
	switch {
	case errors.As(err, &number):
		reason = strings.ToUpper(number.Error()[:1]) + number.Error()[1:] // as Java writes it
	case errors.As(err, &address):
		reason = address.Err
	}
	text := fmt.Sprintf("Socket server failed to bind to %s:%d: %s.", l.Host, l.Port, reason)
	return errors.New(text)
}
