package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// A member's "target" tasks are those that the coordinator is moving it to. The structures of this file are also the JSON of
// "group describe".

// describedStreams has what only a streams group has.
type describedStreams struct {
	TopologyEpoch int32              `json:"topologyEpoch"`
	Topics        []topologyTopic    `json:"topics"`
	Problems      []diagnose.Problem `json:"problems"` // why the group is not ready, or would not be if it had members

	instances int // the number of the application's processes; one process can have several members
}

// topologyTopic is a topic that a subtopology uses.
type topologyTopic struct {
	Subtopology string `json:"subtopology"`
	Topic       string `json:"topic"`
	Role        string `json:"role"`       // source, repartition or changelog
	Partitions  *int64 `json:"partitions"` // 0: the topic does not exist; null: unknown
}

// streamsMember has what only a member of a streams group has.
type streamsMember struct {
	ProcessID          string   `json:"processId"`
	Endpoint           string   `json:"endpoint,omitempty"`
	TopologyEpoch      int32    `json:"topologyEpoch"`
	ActiveTasks        []string `json:"activeTasks"`
	StandbyTasks       []string `json:"standbyTasks"`
	TargetActiveTasks  []string `json:"targetActiveTasks"`
	TargetStandbyTasks []string `json:"targetStandbyTasks"`
}

// addStreams adds the topology and the tasks of a streams group to the output g. found is what the brokers have reported.
// g.Members must be in the order of found.Members.
func (g *Described) addStreams(found admin.Group) {
	g.Streams = &describedStreams{
		TopologyEpoch: found.Streams.Topology.Epoch,
		Topics:        []topologyTopic{},
		Problems:      append([]diagnose.Problem{}, found.StreamsProblems()...), // not nil, so that the JSON has []
		instances:     len(found.Instances()),
	}
	for _, t := range found.TopologyTopics() {
		topic := topologyTopic{Subtopology: t.Subtopology, Topic: t.Name, Role: t.Role, Partitions: output.Known(int64(t.Partitions))}
		g.Streams.Topics = append(g.Streams.Topics, topic)
	}
	for i, m := range found.Members {
		g.Members[i].TargetAssignment = partitionsByTopic(m.Target)
		g.Members[i].Streams = &streamsMember{
			ProcessID: m.ProcessID, Endpoint: m.Endpoint, TopologyEpoch: m.TopologyEpoch,
			ActiveTasks: taskNames(m.Tasks.Active), StandbyTasks: taskNames(m.Tasks.Standby),
			TargetActiveTasks: taskNames(m.TargetTasks.Active), TargetStandbyTasks: taskNames(m.TargetTasks.Standby),
		}
	}
	for _, p := range g.Streams.Problems {
		g.warnings = append(g.warnings, "group "+p.Line())
	}
	// The partitions of a member are derived from its tasks and from the partition counts of the topics. Streams.Err says that
	// some counts could not be read, so the lists of partitions may be incomplete.
	if err := found.Streams.Err; err != nil {
		g.warnings = append(g.warnings,
			fmt.Sprintf("group %s: the members may read more partitions, because the sizes of some topics are unknown: %s",
				g.Name, text.OneLine(err)))
	}
}

func taskNames(tasks []admin.Task) []string {
	names := make([]string, len(tasks))
	for i, t := range tasks {
		names[i] = t.String()
	}
	return names
}

// streamsMemberRows returns the table of members. It shows a member's target tasks only while they differ from its present ones.
func (g *Described) streamsMemberRows() (header []string, rows [][]any) {
	cell := func(tasks, target []string) string {
		if slices.Equal(tasks, target) {
			return strings.Join(tasks, ",")
		}
		return "[" + strings.Join(tasks, ",") + "]->[" + strings.Join(target, ",") + "]"
	}
	for _, m := range g.Members {
		s := m.Streams
		active := cell(s.ActiveTasks, s.TargetActiveTasks)
		standby := cell(s.StandbyTasks, s.TargetStandbyTasks)
		rows = append(rows, []any{g.Name, m.ID, m.Host, m.Client, m.Partitions, s.ProcessID, s.Endpoint, *m.Epoch, active, standby})
	}
	return []string{"GROUP", "MEMBER", "HOST", "CLIENT", "PARTITIONS", "PROCESS", "ENDPOINT", "EPOCH", "ACTIVE", "STANDBY"}, rows
}

func (g *Described) topologyRows() (header []string, rows [][]any) {
	for _, t := range g.Streams.Topics {
		rows = append(rows, []any{g.Name, t.Subtopology, t.Role, t.Topic, t.Partitions})
	}
	return []string{"GROUP", "SUBTOPOLOGY", "ROLE", "TOPIC", "PARTITIONS"}, rows
}
