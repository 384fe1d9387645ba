package console

import (
	"cmp"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/group/topology"
)

// streamsMembers lists the threads of all instances, or of one.
type streamsMembers struct {
	List   *list
	Filter instanceFilter
	Rows   []streamsMemberRow
}

type streamsMemberRow struct {
	ID, Client      string
	Instance        linkView
	Epoch           int32
	Behind          bool // it has not reached the epoch of the target assignment
	Active, Standby taskNames
}

var memberOrders = map[string]order[*admin.GroupMember]{
	"instance": {compare: func(a, b *admin.GroupMember) int { return cmp.Compare(a.ProcessID, b.ProcessID) }},
	"epoch":    {compare: func(a, b *admin.GroupMember) int { return cmp.Compare(a.Epoch, b.Epoch) }},
}

func (g streamsGroup) members() streamsMembers {
	p := streamsMembers{Filter: g.instanceFilter()}
	var members []*admin.GroupMember
	for i := range g.Members {
		if p.Filter.matches(g.Members[i].ProcessID) {
			members = append(members, &g.Members[i])
		}
	}
	searchText := func(m *admin.GroupMember) string { return clip(m.Client) + " " + clip(m.ID) }
	members, p.List = choose("/group", g.query, members, searchText, memberOrders, "instance")
	p.List.SearchLabel = "Id contains"
	for _, m := range members {
		tasksLink := g.instanceLink(m)
		p.Rows = append(p.Rows, streamsMemberRow{
			ID: clip(m.ID), Client: clip(m.Client), Instance: tasksLink, Epoch: m.Epoch, Behind: g.isBehind(m),
			Active: newTaskNames(m.Tasks.Active, tasksLink.Address), Standby: newTaskNames(m.Tasks.Standby, tasksLink.Address),
		})
	}
	return p
}

// streamsTopology lists the topics of a streams group.
type streamsTopology struct {
	List   *list
	Topics []admin.TopologyTopic
}

var topologyOrders = map[string]order[admin.TopologyTopic]{
	"subtopology": {compare: func(a, b admin.TopologyTopic) int { return topology.CompareIDs(a.Subtopology, b.Subtopology) }},
	"partitions":  {compare: func(a, b admin.TopologyTopic) int { return cmp.Compare(a.Partitions, b.Partitions) }},
}

func (g streamsGroup) topology() (p streamsTopology) {
	name := func(t admin.TopologyTopic) string { return t.Name }
	p.Topics, p.List = choose("/group", g.query, g.TopologyTopics(), name, topologyOrders, "subtopology")
	return p
}
