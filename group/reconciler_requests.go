package group

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file has what the requests of consumer groups and streams groups share. In both protocols, the
// member epoch of a heartbeat tells its purpose: joinEpoch (0) joins the group, a higher epoch comes from
// a member that has joined before, and a negative epoch leaves the group.

// getForHeartbeat finds the group of a consumer's or streams member's heartbeat. epoch is the
// member epoch in the request. For a join, it creates the group if necessary.
func (c *Coordinator) getForHeartbeat(group string, epoch int32) (*groupEntry, error) {
	if epoch == joinEpoch {
		return c.groups.GetOrCreate(group)
	}
	e, err := c.groups.Get(group)
	switch {
	case err != nil:
		return e, err
	case e != nil:
		return e, nil
	case epoch > joinEpoch:
		// The member's group is gone. Java clients rejoin after this error, whereas GROUP_ID_NOT_FOUND stops them for good.
		return nil, errUnknownMember
	}
	return nil, errNoGroup(group) // a member leaves a group that does not exist
}

// heartbeatStep runs step with the group locked. fx comes from a pool, so that a heartbeat that changes nothing allocates
// nothing.
func (c *Coordinator) heartbeatStep(e *groupEntry, step func(g *group, now time.Time, fx *effects)) {
	fx, _ := c.effects.Get().(*effects)
	if fx == nil {
		fx = &effects{}
	}
	g, now := e.Begin()
	step(g, now, fx)
	e.End(fx)
	*fx = effects{}
	c.effects.Put(fx)
}

// checkConversion checks that a heartbeat with the given member epoch may convert the group to the
// given kind. Only a join may do that, and only a classic group can be converted.
func (g *group) checkConversion(kind Type, epoch int32) error {
	switch {
	case g.status().kind != Classic:
		return errOtherKind(g.id, kind)
	case epoch > joinEpoch:
		return errUnknownMember // makes the client rejoin, as in getForHeartbeat; that join may then convert the group
	case epoch < joinEpoch: // a leave
		return errOtherKind(g.id, kind)
	}
	return nil
}

func errOtherKind(group string, wanted Type) error {
	return apierror.New(kerr.GroupIDNotFound, "Group %s is not a %s group.", group, wanted)
}

// lockAs finds and locks a group, and returns its membership. The membership must have the type T. kind names that type in the
// error message. Unless there is an error, the caller must unlock the entry. Errors are kerr.InvalidGroupID,
// CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator, GroupIDNotFound.
func lockAs[T membership](c *Coordinator, group string, kind Type) (found T, e *groupEntry, err error) {
	if group == "" {
		return found, nil, kerr.InvalidGroupID
	}
	e, err = c.getOrError(group, errNoGroup(group))
	if err != nil {
		return found, nil, err
	}
	g := e.Lock()
	found, ok := g.membership.(T)
	if !ok || g.dead { // a dead group was deleted, or has moved to another coordinator
		e.Unlock()
		return found, nil, errOtherKind(group, kind)
	}
	return found, e, nil
}

// Error messages for invalid heartbeats of consumers and streams members. The tests of clients
// expect Kafka's wording.
const (
	problemNoMemberID   = "MemberId can't be empty."
	problemNoGroupID    = "GroupId can't be empty."
	problemNoRack       = "RackId can't be empty."
	problemNoTimeout    = "RebalanceTimeoutMs must be provided in first request."
	problemNoInstanceID = "InstanceId can't be null."
	problemLongName     = "An id or a name is too long to be stored."
)

// isGivenButBlank and isTooLong check an optional string of a request.
func isGivenButBlank(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
func isTooLong(s *string) bool       { return s != nil && len(*s) > maxName }

// setIfGiven copies an optional string of a request into a field. A nil value leaves the field
// unchanged.
func setIfGiven(field, value *string) {
	if value != nil {
		*field = *value
	}
}
