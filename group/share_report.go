package group

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/share/state"
)

// ShareOverview is a share group in reports for operators.
type ShareOverview struct {
	ID         string
	Members    int
	Partitions []state.Key // those that are initialized; their topics may be deleted
}

// ShareGroups returns the share groups that this broker coordinates, by name.
func (c *Coordinator) ShareGroups() (groups []ShareOverview) {
	for e := range c.groups.Entries() {
		g := e.Lock()
		if m, isShare := g.membership.(*shareMembership); isShare && !g.dead {
			o := ShareOverview{ID: g.id, Members: g.status().members}
			for topicID, t := range m.states.partitions {
				for _, n := range t.initialized {
					o.Partitions = append(o.Partitions, state.Key{Group: g.id, TopicID: topicID, Partition: n})
				}
			}
			groups = append(groups, o)
		}
		e.Unlock()
	}
	slices.SortFunc(groups, func(a, b ShareOverview) int { return cmp.Compare(a.ID, b.ID) })
	return groups
}
