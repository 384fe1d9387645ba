package group

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// ServesStreamsGroups reports whether the broker's settings allow streams groups.
func (c *Coordinator) ServesStreamsGroups() bool {
	env := c.settings.Env
	return env != nil && env.Broker.Streams.Enabled
}

// StreamsHeartbeat handles a StreamsGroupHeartbeat request. Call it only if ServesStreamsGroups is
// true. It calls respond once the state that the response shows is durable in the log. It may change r.
//
// Errors are kerr.CoordinatorNotAvailable, InvalidRequest, StreamsInvalidTopology, CoordinatorLoadInProgress, NotCoordinator,
// GroupIDNotFound, GroupMaxSizeReached, UnknownMemberID, FencedMemberEpoch, UnsupportedVersion and UnknownServerError.
func (c *Coordinator) StreamsHeartbeat(r *StreamsHeartbeatRequest, respond func(StreamsHeartbeatResult)) {
	e, err := c.getForStreams(r)
	if err != nil {
		respond(StreamsHeartbeatResult{Err: err})
		return
	}
	var result StreamsHeartbeatResult
	var ready bool // if it stays false, the group calls respond later, when its writes are durable
	c.heartbeatStep(e, func(g *group, now time.Time, fx *effects) { result, ready = g.streamsHeartbeat(now, r, respond, fx) })
	if ready {
		respond(result)
	}
}

// getForStreams checks a heartbeat, and finds its group. It creates the group for a join.
func (c *Coordinator) getForStreams(r *StreamsHeartbeatRequest) (*groupEntry, error) {
	if !c.groups.Running() {
		return nil, errNotAvailable
	}
	var known *checkedTopology
	if r.Topology != nil {
		known = c.topologyOf(r.Group)
	}
	if err := r.check(c.settings.Env, known); err != nil {
		return nil, err
	}
	return c.getForHeartbeat(r.Group, r.Epoch)
}

// topologyOf returns the topology of a streams group, or nil. A joining member usually sends the
// same topology, which then need not be checked again.
func (c *Coordinator) topologyOf(group string) *checkedTopology {
	e, _ := c.groups.Get(group) // getForHeartbeat gets the same error later, and reports it
	if e == nil {
		return nil
	}
	g := e.Lock()
	defer e.Unlock()
	if s, isStreams := g.membership.(*streamsMembership); isStreams {
		return s.topology
	}
	return nil
}

// check validates the request and its topology, without looking at the group, and stores the checked topology in r.checked.
// known is the group's topology or nil. If the request has the same one, it is not checked again.
func (r *StreamsHeartbeatRequest) check(env *Environment, known *checkedTopology) (err error) {
	if problem := r.findProblem(); problem != "" {
		return apierror.New(kerr.InvalidRequest, "%s", problem)
	}
	if r.Topology != nil {
		r.checked, err = checkTopology(r.Topology, known, env.recordLimit(r.Group))
	}
	return err
}

// findProblem returns what is wrong with the request itself, or "".
func (r *StreamsHeartbeatRequest) findProblem() string {
	joins := r.Epoch == joinEpoch
	switch {
	case isGivenButBlank(&r.MemberID):
		return problemNoMemberID
	case isGivenButBlank(&r.Group):
		return problemNoGroupID
	case isGivenButBlank(r.Rack):
		return problemNoRack
	case joins && r.RebalanceTimeoutMS == -1:
		return problemNoTimeout
	case joins && (r.Owned == nil || len(r.Owned.Active) > 0):
		return "ActiveTasks must be empty when (re-)joining."
	case joins && len(r.Owned.Standby) > 0:
		return "StandbyTasks must be empty when (re-)joining."
	case joins && r.Topology == nil:
		return "Topology must be non-null when (re-)joining."
	case r.Epoch == staticLeaveEpoch: // only a static member may leave with this epoch, and streams groups have none
		return problemNoInstanceID
	case r.Epoch < staticLeaveEpoch:
		return fmt.Sprintf("MemberEpoch is %d, but must be greater than or equal to -2.", r.Epoch)
	case !joins && r.Topology != nil:
		return "Topology can only be provided when (re-)joining."
	case r.Owned != nil && r.Owned.count() > topology.MaxPartitions:
		return fmt.Sprintf("The member reports %d tasks, but a topology has at most %d.", r.Owned.count(), topology.MaxPartitions)
	case isTooLong(&r.Group), isTooLong(&r.MemberID), isTooLong(r.Rack), isTooLong(&r.ClientID), isTooLong(r.Process),
		r.Endpoint != nil && isTooLong(&r.Endpoint.Host):
		return problemLongName
	}
	return ""
}

// errClassicMembers is the error for a streams heartbeat to a group that still has members with the classic protocol.
func errClassicMembers(group string) error {
	return apierror.New(kerr.GroupIDNotFound, "Group %s is not a streams group. It becomes one, and keeps its offsets, "+
		"when all members with the classic protocol have left or timed out.", group)
}
