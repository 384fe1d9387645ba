package group

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/state"
)

// ShareOverview is a share group in reports for operators.
type ShareOverview struct {
	ID         string
	Members    int
	Partitions []state.Key // the partitions for which the share coordinator has the group's state; their topics may have been deleted
}

// ShareGroups returns the share groups that this broker coordinates, sorted by id.
func (c *Coordinator) ShareGroups() (groups []ShareOverview) {
	for e := range c.groups.Labeled(shareLabel) {
		g := e.Lock()
		// The group may have been deleted, or have changed its type, before it was locked.
		if m, isShare := g.membership.(*shareMembership); isShare && !g.dead {
			o := ShareOverview{ID: g.id, Members: g.status().members}
			for topicID, t := range m.states.listedTopics {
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

// Report describes a share group for the leaders of its partitions. From it they learn whether a member that holds records
// is still alive, or has left of its own accord. A group that does not exist has an empty report.
func (s *Shares) Report(id string) (report sharestatus.Group, err error) {
	err = s.runStep(id, failIfMissing(kerr.GroupIDNotFound), func(_ time.Time, g *shareMembership, _ freeMemory, _ *effects) error {
		for member := range g.members {
			report.Members = append(report.Members, []byte(member))
		}
		for _, member := range g.recentLeavers {
			report.Left = append(report.Left, []byte(member))
		}
		for topicID := range g.states.listedTopics {
			report.Topics = append(report.Topics, topicID)
		}
		return nil
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	return report, err
}
