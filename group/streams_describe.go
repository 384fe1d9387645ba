package group

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/group/topology"
)

// DescribedStreamsGroup is a group in StreamsGroupDescribe. What it points to is shared, and must not be changed.
type DescribedStreamsGroup struct {
	State              State
	Epoch, TargetEpoch int32
	Topology           *topology.Topology
	Topics             []string                 // all topics of the topology, sorted
	Partitions         map[string]int32         // the partition count of each topic; nil if the topics do not allow the tasks to run
	Problem            topology.Status          // why the group is NotReady, or why an empty group's application would stop; else zero
	Members            []DescribedStreamsMember // sorted by id
}

// DescribedStreamsMember is a member of a DescribedStreamsGroup.
type DescribedStreamsMember struct {
	ID                   string
	Epoch, TopologyEpoch int32
	Rack                 *string
	ClientID, ClientHost string
	Process              string
	Endpoint             *Endpoint
	Tags                 []ClientTag
	Assignment, Target   StreamsTasks // Assignment does not include the tasks that the member must revoke
}

// DescribeStreamsGroup handles a StreamsGroupDescribe request for one group. Errors are
// kerr.InvalidGroupID, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator, GroupIDNotFound.
func (c *Coordinator) DescribeStreamsGroup(group string) (DescribedStreamsGroup, error) {
	// Copy the group's state while its entry is locked. The slower work follows without the lock.
	s, lockedEntry, err := lockAs[*streamsMembership](c, group, Streams)
	if err != nil {
		return DescribedStreamsGroup{}, err
	}
	d := DescribedStreamsGroup{State: s.status().state, Epoch: s.epoch, TargetEpoch: s.members.targetEpoch, Topology: &topology.Topology{}}
	groupTopology := s.topology
	members := copyMembers(s.members.byID)
	lockedEntry.Unlock()

	if groupTopology != nil {
		d.describeTopology(groupTopology, c.settings.Env, group)
	}
	d.Members = make([]DescribedStreamsMember, len(members))
	for i := range members {
		m := &members[i]
		d.Members[i] = DescribedStreamsMember{
			ID:            m.id,
			Epoch:         m.epoch,
			TopologyEpoch: m.topologyEpoch,
			Rack:          nilIfEmpty(m.rack),
			ClientID:      m.clientID,
			ClientHost:    m.clientHost,
			Process:       m.process,
			Endpoint:      m.endpoint,
			Tags:          m.tags,
			Assignment:    bySubtopology(m.assigned),
			Target:        bySubtopology(m.target),
		}
	}
	slices.SortFunc(d.Members, func(a, b DescribedStreamsMember) int { return strings.Compare(a.ID, b.ID) })
	return d, nil
}

// describeTopology fills in the topology, and computes its layout from the cluster's current topics. The layout that the group
// keeps may be out of date, because only heartbeats update it.
func (d *DescribedStreamsGroup) describeTopology(t *checkedTopology, env *Environment, group string) {
	d.Topology = t.Topology
	d.Topics = t.topics
	snapshot, known := env.topics()
	if !known { // the controller has not sent the topics yet
		return
	}
	layout := t.layOut(snapshot, env.recordLimit(group))
	if layout.ready() {
		d.Partitions = layout.Partitions
		return
	}
	// A group without members has the state Empty even if its layout has a problem. Report the problem if it would stop the
	// application at its next start. Missing internal topics would not, because the broker creates them.
	wouldStop := d.State == Empty && layout.Problem.Code != topology.MissingInternalTopics
	if d.State == NotReady || wouldStop {
		d.Problem = layout.problemWithRestoreHint(env)
	}
}
