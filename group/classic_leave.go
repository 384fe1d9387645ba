package group

import "time"

// LeavingMember is a member that leaves. An administrator removes a static member by its instance
// id only.
type LeavingMember struct {
	MemberID   string // "" for any member with the instance id
	InstanceID *string
	Reason     string // why the member leaves, for the broker's log (KIP-800)
	Err        error  // set by [Coordinator.Leave]
}

// leave removes members and sets the Err of each. The returned error applies to the whole request.
func (g *group) leave(now time.Time, leaving []LeavingMember, fx *effects) error {
	if c, ok := g.asConsumerGroup(); ok {
		c.leave(now, leaving, fx)
		return nil
	}
	c, err := g.classic()
	if err == errUnknownMember { // the group is no classic group, so it has none of these members
		setUnknown(leaving)
		return nil
	}
	if err != nil {
		return err
	}
	for i := range leaving {
		leaving[i].Err = c.leave(now, &leaving[i], fx)
	}
	c.maybeCompleteJoin(now, fx) // a rebalance may have waited only for the members that have left
	return nil
}

func setUnknown(leaving []LeavingMember) {
	for i := range leaving {
		leaving[i].Err = errUnknownMember
	}
}

func (c *classicMembership) leave(now time.Time, l *LeavingMember, fx *effects) error {
	if l.MemberID == "" {
		if l.InstanceID == nil || c.members.static[*l.InstanceID] == nil {
			return errUnknownMember
		}
		m := c.members.static[*l.InstanceID]
		c.removeMember(now, m, m.cause(reasonRemovedByAdmin, l.Reason), fx)
		return nil
	}
	// A pending id was handed out to a client that has not joined with it yet (KIP-394), so there is no member to remove.
	if wasPending := c.members.removePending(l.MemberID); wasPending {
		return nil
	}
	m, err := c.members.validate(l.MemberID, l.InstanceID)
	if err == nil {
		c.removeMember(now, m, m.cause(reasonLeft, l.Reason), fx)
	}
	return err
}
