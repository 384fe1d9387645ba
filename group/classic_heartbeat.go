package group

import "time"

// HeartbeatRequest is a Heartbeat request.
type HeartbeatRequest struct {
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32
}

// heartbeat restarts a member's session, and tells the member if it has to rejoin.
func (g *group) heartbeat(now time.Time, r *HeartbeatRequest) error {
	c, err := g.classic()
	if err != nil {
		return err
	}
	m, err := c.members.validate(r.MemberID, r.InstanceID)
	if err != nil {
		return err
	}
	if r.Generation != c.generation {
		return errIllegalGeneration
	}
	c.restartSession(m, now)
	if c.state == PreparingRebalance {
		return errRebalancing
	}
	return nil
}
