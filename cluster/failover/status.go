package failover

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Status is what an agent knows at one moment.
type Status struct {
	On          bool               // fail-over is on
	Timeout     time.Duration      // how long a peer may be silent; 0 if the settings turn fail-over off
	Membership  *zkmeta.Membership // the members and votes, as last read from ZooKeeper
	Unreachable []zkmeta.Vote      // the links from this broker that do not work; a Vote names one broken link

	state machine.State
	wait  time.Duration // how long a fenced broker waits before it registers again
}

// Status returns the current status.
func (a *Agent) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status()
}

// status is Status for a caller that holds a.mu.
func (a *Agent) status() Status {
	m := a.machine
	return Status{
		On:          m.On(),
		Timeout:     m.Timeout(),
		Membership:  m.Membership(),
		Unreachable: m.OwnBrokenLinks(),
		state:       m.State(),
		wait:        m.RejoinDelay(),
	}
}

// NotServing returns why this broker serves no clients, or nil if it does.
func (s Status) NotServing() error {
	const ended = "the registration of this broker has ended"
	switch {
	case s.state == machine.Starting || s.state == machine.Serving:
		return nil
	case s.state == machine.Isolated:
		return errors.New("ZooKeeper and at least half of the brokers do not respond; " + describe(s.Unreachable))
	case s.state == machine.Registered && len(s.Unreachable) > 0:
		return errors.New("this broker waits for its roles; " + describe(s.Unreachable))
	case s.state == machine.Registered:
		return errors.New("this broker has registered, and waits for its roles")
	case s.state == machine.Returning:
		return errors.New(ended + "; it registers again")
	}
	switch {
	case len(s.Unreachable) > 0:
		return fmt.Errorf("%s; %s", ended, describe(s.Unreachable))
	case s.wait > 0: // a broker waits only if its last registration ended before it got its roles
		return fmt.Errorf("%s before the controller reached it; it tries again after %v", ended, s.wait)
	}
	return errors.New(ended + "; it registers again when it reaches ZooKeeper, and the controller or a majority of the brokers")
}

func describe(votes []zkmeta.Vote) string {
	const most = 6
	var texts []string
	for _, v := range votes[:min(len(votes), most)] {
		texts = append(texts, v.String())
	}
	if len(votes) > most {
		texts = append(texts, fmt.Sprintf("%d more links are broken", len(votes)-most))
	}
	return strings.Join(texts, "; ")
}
