package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// InternalTopicsWarning says which topics stay when a streams group is deleted. It is "" if there are none.
func (g Group) InternalTopicsWarning() string {
	if g.Type == StreamsGroup && g.Err != nil {
		return fmt.Sprintf("the internal topics of streams group %s stay, if it has any; the brokers have not described them", g.Name)
	}
	topics := g.InternalTopics()
	if len(topics) == 0 {
		return ""
	}
	stay := fmt.Sprintf("the internal topics of streams group %s stay, and an application with this id goes on with the state in them.",
		g.Name)
	const mostInCommand = 50 // with more topics, the warning suggests no command
	if len(topics) > mostInCommand {
		return stay + " They are " + text.List(topics, mostInCommand)
	}
	return stay + " If nobody needs it, run: gracchus topic delete " + strings.Join(topics, " ")
}

// visibleStreamsGroups returns the streams groups that the user may see, as far as their coordinators respond within a few seconds.
func visibleStreamsGroups(ctx context.Context, client *kgo.Client) (groups []Group) {
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	// The listing gets a shorter timeout, so that time is left for the descriptions even if a broker does not respond.
	listing, cancelListing := context.WithTimeout(ctx, WarningPatience)
	defer cancelListing()
	listed, _ := ListGroups(listing, client) // an error only makes the warnings incomplete
	for names := range slices.Chunk(Names(OfType(listed, StreamsGroup)), groupsPerDescription) {
		described := DescribeGroups(ctx, client, names...)
		for _, name := range names {
			if described[name].Streams != nil {
				groups = append(groups, described[name])
			}
		}
	}
	return groups
}

func streamsDeletionWarnings(ctx context.Context, client *kgo.Client, deleted []string) (warnings []string) {
	for _, g := range visibleStreamsGroups(ctx, client) {
		internal := g.InternalTopics()
		readers := g.Streams.Topology.Readers()
		for _, topic := range lists.Distinct(deleted) {
			if slices.Contains(internal, topic) {
				warnings = append(warnings, fmt.Sprintf("%s is an internal topic of streams group %s, which has %s. "+
					"The application loses the state or the unread records in it.", topic, g.Name, text.Count(len(g.Members), "member")))
			} else if len(readers[topic]) > 0 {
				warnings = append(warnings, fmt.Sprintf("%s is a source topic of streams group %s. Without it, the application stops.",
					topic, g.Name))
			}
		}
	}
	return warnings
}

// StreamsGrowthWarnings returns warnings, by topic, for topics that are to get more partitions. Each warning names a streams group
// that the new partitions could stop. Only groups that the user may see are considered.
func StreamsGrowthWarnings(ctx context.Context, client *kgo.Client, topics []string) map[string][]string {
	warnings := map[string][]string{}
	for _, g := range visibleStreamsGroups(ctx, client) {
		for _, topic := range lists.Filter(lists.Distinct(topics), g.dependsOnSizeOf) {
			warning := fmt.Sprintf("streams group %s uses topic %s. The application stops if its internal topics, "+
				"or the topics that it joins, do not fit the new number of partitions.", g.Name, topic)
			warnings[topic] = append(warnings[topic], warning)
		}
	}
	return warnings
}

// dependsOnSizeOf reports whether a subtopology uses the topic together with another topic, so that their partition counts may
// have to match.
func (g Group) dependsOnSizeOf(topic string) bool {
	for _, s := range g.Streams.Topology.Subtopologies {
		used := slices.AppendSeq(slices.Clone(s.RepartitionSinks), s.Inputs())
		for _, changelog := range s.Changelogs {
			used = append(used, changelog.Name)
		}
		if len(used) > 1 && slices.Contains(used, topic) {
			return true
		}
	}
	return false
}
