package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// groupList is what the user can see of all groups except queues.
type groupList struct {
	Groups []groupSummary        // by name
	Lags   map[string][]topicLag // for each topic, the lags of the groups with committed offsets there, in the order of Groups
	Notes  []string              // sentences for the user about what could not be read
}

type groupSummary struct {
	admin.Group
	Lag lagSum
}

// topicLag is the lag of a group in one topic.
type topicLag struct {
	group int // the group's index in groupList.Groups
	lagSum
}

// lagSum is the lag of several partitions together.
type lagSum struct {
	Records int64 // the constant unknown (−1) if there is no committed offset
	Partial bool  // Records leaves out some partitions, which lack a committed offset or a known end
}

func totalLag(lag admin.GroupLag) lagSum { return lagSum{lag.Total(), lag.IsPartial()} }

func (s *lagSum) add(part lagSum) {
	s.Records = diagnose.AddKnown(s.Records, part.Records) // the sum is unknown only if both are
	s.Partial = s.Partial || part.Partial
}

func (s lagSum) String() string {
	if s.Partial && s.Records != unknown {
		return "≥\u00a0" + formatCount(s.Records) // with a no-break space
	}
	return formatCount(s.Records)
}

// groups returns all groups except queues, with their lag. The user's session caches the result for keepTime. Reading the groups
// of a large cluster takes much memory, and several users can do so at once. So a new reading waits until c.memory has room for it.
func (c clusterReader) groups(ctx context.Context) (*groupList, error) {
	return c.session.groups.getWithAdmission(ctx, c.memory.admit, keepTime, c.readGroups)
}

// listGroups returns the groups of all types. After an error it returns those of the brokers that have responded.
func (c clusterReader) listGroups(ctx context.Context) ([]admin.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	brokers, err := c.liveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	groups, err := admin.ListGroupsAt(ctx, c.client, brokers)
	c.memory.sawGroups(len(groups)) // lets c.memory estimate how much the next reading needs
	return groups, err
}

// readGroups reads the groups and their lags from the brokers. If it gets only a part of them, it adds a note.
func (c clusterReader) readGroups(ctx context.Context) (*groupList, error) {
	listed, err := c.listGroups(ctx)
	if err != nil && len(listed) == 0 {
		return nil, err
	}
	g := &groupList{Lags: map[string][]topicLag{}}
	if err != nil {
		g.Notes = append(g.Notes, "Some groups are missing: "+explain(err)+".")
	}
	consumers, _ := admin.SplitGroups(listed)
	// The metadata is requested only if a group has offsets, and at most once.
	metadata := sync.OnceValues(func() (*kmsg.MetadataResponse, error) { return c.metadata(ctx) })
	var failures []error
	var endsErr error // the first error in reading the end offsets of partitions
	// Read a part of the groups at a time, so that their offsets fit into memory.
	for some := range admin.GroupsInParts(ctx, consumers) {
		lags, err := admin.LagsAt(ctx, c.client, some, func(context.Context) (*kmsg.MetadataResponse, error) { return metadata() })
		if endsErr == nil {
			endsErr = err
		}
		for i, lag := range lags {
			g.add(some[i], lag)
			if lag.Err != nil {
				failures = append(failures, lag.Err)
			}
		}
	}
	if n := len(failures); n > 0 {
		g.Notes = append(g.Notes, fmt.Sprintf("The lag of %s is missing: %s.", counted(n, "group"), explain(failures[n-1])))
	} else if endsErr != nil {
		g.Notes = append(g.Notes, "The lag does not count all partitions: "+explain(endsErr)+".")
	}
	return g, nil
}

// add adds a group at the end of Groups, and its lag in each topic to Lags.
func (g *groupList) add(group admin.Group, lag admin.GroupLag) {
	index := len(g.Groups)
	g.Groups = append(g.Groups, groupSummary{group, totalLag(lag)})
	for _, p := range lag.Partitions {
		readers := g.Lags[p.Topic]
		// Groups are added one by one, so only the topic's last entry can belong to this group.
		if len(readers) == 0 || readers[len(readers)-1].group != index {
			readers = append(readers, topicLag{index, lagSum{Records: unknown}})
			g.Lags[p.Topic] = readers
		}
		// Uncommitted counts the topic's partitions that have records, but no offset of this group.
		isPartial := p.Lag() == unknown || lag.Uncommitted[p.Topic].Partitions > 0
		readers[len(readers)-1].add(lagSum{Records: p.Lag(), Partial: isPartial})
	}
}

// lagIn returns the lag of a group in one topic, and whether the group has committed offsets there.
func (g *groupList) lagIn(topic string, group int) (lag lagSum, committed bool) {
	at, committed := slices.BinarySearchFunc(g.Lags[topic], group, func(l topicLag, group int) int { return cmp.Compare(l.group, group) })
	if !committed {
		return lagSum{Records: unknown}, false
	}
	return g.Lags[topic][at].lagSum, true
}
