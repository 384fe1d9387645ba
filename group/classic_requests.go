package group

import (
	"encoding/hex"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Join handles a JoinGroup request. It responds when the group's rebalance is over, or at once
// with an error. Errors are kerr.InvalidGroupID, CoordinatorNotAvailable,
// CoordinatorLoadInProgress, NotCoordinator, InvalidSessionTimeout, UnknownMemberID,
// GroupMaxSizeReached, InconsistentGroupProtocol, MemberIDRequired (the client has to join again
// with the MemberID of the result), FencedInstanceID, RebalanceInProgress (the member has sent
// another join), UnknownServerError, and InvalidRequest for a name that is too long to be stored.
func (c *Coordinator) Join(r *JoinRequest, respond func(JoinResult)) {
	refuse := func(err error) {
		respond(JoinResult{Err: err, MemberID: r.MemberID, Generation: NoGeneration})
	}
	if err := r.checkStrings(); err != nil {
		refuse(err)
		return
	}
	e, err := c.getForJoin(r)
	if err != nil {
		refuse(err)
		return
	}
	newID := ""
	if r.MemberID == "" {
		newID = newMemberID(r)
	}
	var fx effects
	g, now := e.Begin()
	g.join(now, r, newID, respond, &fx)
	e.End(&fx)
}

// getForJoin finds the group of a join. It creates the group for a new member.
func (c *Coordinator) getForJoin(r *JoinRequest) (*groupEntry, error) {
	if r.Group == "" {
		return nil, kerr.InvalidGroupID
	}
	e, err := c.groups.Get(r.Group)
	switch {
	case err != nil:
		return nil, err
	case r.SessionTimeout < c.settings.MinSessionTimeout || r.SessionTimeout > c.settings.MaxSessionTimeout:
		return nil, kerr.InvalidSessionTimeout
	case e == nil && r.MemberID != "": // the group does not exist, so it cannot have this member
		return nil, errUnknownMember
	case e == nil:
		return c.groups.GetOrCreate(r.Group)
	}
	return e, nil
}

// newMemberID returns an id of the form NAME-UUID, with a random UUID. NAME is the instance id of a static member, and
// otherwise the client id.
func newMemberID(r *JoinRequest) string {
	u := protocol.NewUUID()
	name := r.ClientID
	if r.InstanceID != nil {
		name = *r.InstanceID
	}
	const uuidLength = 36 // five groups of hex digits with hyphens between them
	id := append(make([]byte, 0, len(name)+len("-")+uuidLength), name...)
	for _, part := range [...][]byte{u[:4], u[4:6], u[6:8], u[8:10], u[10:]} {
		id = hex.AppendEncode(append(id, '-'), part)
	}
	return string(id)
}

// maxName is the longest name in a join, in bytes. It is a little below the longest string that the log can store, to leave
// room for the UUID that a member id adds to a name.
const maxName = coordinator.MaxString - 64

// checkStrings returns kerr.InvalidRequest for names that cannot be stored.
func (r *JoinRequest) checkStrings() error {
	for _, name := range []string{r.Group, text.OrEmpty(r.InstanceID), r.ClientID, r.ClientHost, r.ProtocolType} {
		if err := checkNameLength(name); err != nil {
			return err
		}
	}
	for _, p := range r.Protocols {
		if err := checkNameLength(p.Name); err != nil {
			return err
		}
	}
	return nil
}

func checkNameLength(name string) error {
	if len(name) > maxName {
		return fmt.Errorf("a name of %d bytes, at most %d can be stored: %w", len(name), maxName, kerr.InvalidRequest)
	}
	return nil
}

// Sync handles a SyncGroup request. It responds when the leader's assignments are in the log.
// Errors are kerr.InvalidGroupID, CoordinatorNotAvailable, RebalanceInProgress (also while the
// group is being loaded, so that old clients join again), NotCoordinator, UnknownMemberID,
// FencedInstanceID, IllegalGeneration, InconsistentGroupProtocol, UnknownServerError, and errors
// of the log.
func (c *Coordinator) Sync(r *SyncRequest, respond func(SyncResult)) {
	e, err := c.getForMember(r.Group)
	if err == errLoading {
		err = errRebalancing
	}
	if err != nil {
		respond(SyncResult{Err: err})
		return
	}
	var fx effects
	g, now := e.Begin()
	g.sync(now, r, respond, &fx)
	e.End(&fx)
}

// getForMember finds the group of a request that only members send.
func (c *Coordinator) getForMember(group string) (*groupEntry, error) {
	if group == "" {
		return nil, kerr.InvalidGroupID
	}
	return c.getOrError(group, errUnknownMember)
}

// Heartbeat handles a Heartbeat request. Errors are kerr.InvalidGroupID, CoordinatorNotAvailable,
// NotCoordinator, UnknownMemberID, FencedInstanceID, IllegalGeneration, RebalanceInProgress.
// While the group is being loaded, there is no error, as in Kafka.
func (c *Coordinator) Heartbeat(r *HeartbeatRequest) error {
	e, err := c.getForMember(r.Group)
	if err == errLoading {
		return nil
	}
	if err != nil {
		return err
	}
	var fx effects
	g, now := e.Begin()
	// A consumer group can have classic members, too. For the other requests, g.join, g.sync and g.leave tell the two apart.
	if consumers, ok := g.asConsumerGroup(); ok {
		err = consumers.heartbeat(now, r, g.freeMemory, &fx)
	} else {
		err = g.heartbeat(now, r)
	}
	e.End(&fx)
	return err
}

// Leave handles a LeaveGroup request. It removes members. A member that cannot be removed gets the
// Err kerr.UnknownMemberID or FencedInstanceID. The returned error applies to the whole request:
// kerr.InvalidGroupID, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator.
//
// Leave does not wait for the log. After a fail-over, a member that has left may therefore be in
// the group again until its session ends.
func (c *Coordinator) Leave(group string, leaving []LeavingMember) error {
	e, err := c.getForMember(group)
	if err == errUnknownMember { // the group does not exist, so each member gets this error
		setUnknown(leaving)
		return nil
	}
	if err != nil {
		return err
	}
	var fx effects
	g, now := e.Begin()
	err = g.leave(now, leaving, &fx)
	e.End(&fx)
	return err
}
