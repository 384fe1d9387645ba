package mirrors

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file lists the problems of groups as Obstacles. It sends no requests.

// GroupProblems returns why groups do not follow completely.
func (m *Mirror) GroupProblems() Obstacles { return m.groupObstaclesBy(mirrorstatus.Group.Problem) }

// groupFailures returns the problems of groups that block a promotion. It leaves out mere warnings.
func (m *Mirror) groupFailures() Obstacles {
	return m.groupObstaclesBy(func(g mirrorstatus.Group) string { return g.Error })
}

// groupObstaclesBy returns the errors in listing the groups, and each group for which problemOf returns a text.
func (m *Mirror) groupObstaclesBy(problemOf func(mirrorstatus.Group) string) (all Obstacles) {
	for _, err := range m.GroupErrors {
		all.add("groups", "%s", err)
	}
	for _, g := range m.Groups {
		if problem := problemOf(g); problem != "" {
			all.add("group "+g.Name, "%s", problem)
		}
	}
	return all
}

// groupOffsetObstacles returns the groups whose offsets a switch must wait for.
func (m *Mirror) groupOffsetObstacles() Obstacles {
	all := m.groupFailures()
	if m.GroupsUnchecked > 0 { // the number of the source's groups that no coordinator here has looked at
		all.add(text.Count(m.GroupsUnchecked, "group"), "%s", m.errorsOr("no coordinator here has copied the offsets yet"))
	}
	follows := func(topic string) bool { return m.stateOf(topic) == mirrorconfig.Following }
	for _, g := range m.Groups {
		if len(g.Behind) == 0 {
			continue
		}
		// g.Behind has the topics whose offsets are not copied yet. They matter if such a topic still follows. For a streams
		// group, they also matter if one of its internal topics still follows.
		if slices.ContainsFunc(g.Behind, follows) || m.hasFollowingInternalTopic(g) {
			all.add("group "+g.Name, "its offsets have not followed yet")
		}
	}
	return all
}
