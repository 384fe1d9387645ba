package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// DeleteOffsets handles an OffsetDelete request. It removes the listed offsets of a group. If the
// group subscribes to an offset's topic, the offset stays and its Err is
// kerr.GroupSubscribedToTopic. The returned error applies to the whole request:
// kerr.InvalidGroupID, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator,
// GroupIDNotFound, NonEmptyGroup.
func (c *Coordinator) DeleteOffsets(group string, list []OffsetDeletion) error {
	if group == "" {
		return kerr.InvalidGroupID
	}
	e, err := c.getOrError(group, kerr.GroupIDNotFound)
	if err != nil {
		return err
	}
	var fx effects
	g, now := e.Begin()
	err = g.deleteOffsets(now, list, &fx)
	e.End(&fx)
	return err
}

// DeleteGroup handles a DeleteGroups request for one group. Like Kafka, it does not wait until the
// deletion is written. Errors are kerr.CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator,
// GroupIDNotFound, NonEmptyGroup.
func (c *Coordinator) DeleteGroup(group string) error {
	e, err := c.getOrError(group, kerr.GroupIDNotFound)
	if err != nil {
		return err
	}
	var fx effects
	g, now := e.Begin()
	err = g.delete(now, &fx)
	e.End(&fx)
	return err
}

// getOrError finds a group. If the group does not exist, it returns the given error.
func (c *Coordinator) getOrError(group string, errIfMissing error) (*groupEntry, error) {
	e, err := c.groups.Get(group)
	if e == nil && err == nil {
		err = errIfMissing
	}
	return e, err
}

// existsForClients is false for a group that was deleted or has moved to another coordinator (dead). It is also false for a hidden
// group.
func (g *group) existsForClients() bool { return !g.dead && !g.hidden() }

// DescribedGroup is a group in DescribeGroups.
type DescribedGroup struct {
	State        State
	ProtocolType string
	Protocol     string // only if the group is stable
	Members      []DescribedMember
	NotFound     error // why the group is Dead; wraps kerr.GroupIDNotFound
}

// DescribedMember is a member of a DescribedGroup. Metadata and Assignment are nil unless the
// group is stable. They are shared and must not be changed.
type DescribedMember struct {
	ID                   string
	InstanceID           *string
	ClientID, ClientHost string
	Metadata, Assignment []byte
}

// Describe handles a DescribeGroups request for one group. A group that does not exist or is not
// classic is Dead. Errors are kerr.CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator.
func (c *Coordinator) Describe(group string) (DescribedGroup, error) {
	e, err := c.groups.Get(group)
	if err != nil {
		return DescribedGroup{State: Dead}, err
	}
	notFound := func(format string) DescribedGroup {
		return DescribedGroup{State: Dead, NotFound: apierror.New(kerr.GroupIDNotFound, format, group)}
	}
	if e == nil {
		return notFound("Group %s not found."), nil
	}
	g := e.Lock()
	defer e.Unlock()
	if g.status().kind != Classic {
		return notFound("Group %s is not a classic group."), nil
	}
	if !g.existsForClients() {
		return notFound("Group %s not found."), nil
	}
	return g.membership.describe(), nil
}

// ListedGroup is a group in ListGroups.
type ListedGroup struct {
	Group        string
	ProtocolType string
	State        State
	Type         Type
}

// List handles a ListGroups request. It returns the groups that this broker coordinates, sorted by
// name. While some partitions are still loading, it returns the groups of the other partitions
// together with kerr.CoordinatorLoadInProgress. The only other error is
// kerr.CoordinatorNotAvailable.
func (c *Coordinator) List() (list []ListedGroup, err error) {
	if !c.groups.Running() {
		return nil, errNotAvailable
	}
	for _, p := range c.groups.Partitions() {
		if p.Loading() {
			err = errLoading
		}
		for _, e := range p.Entries() {
			g := e.Lock()
			if g.existsForClients() {
				s := g.status()
				list = append(list, ListedGroup{Group: g.id, ProtocolType: s.protocolType, State: s.state, Type: s.kind})
			}
			e.Unlock()
		}
	}
	slices.SortFunc(list, func(a, b ListedGroup) int { return cmp.Compare(a.Group, b.Group) })
	return list, err
}
