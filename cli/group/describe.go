package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Described is a group as "group describe --json" prints it. The command's tables are made from it too.
type Described struct {
	Name        string           `json:"name"`
	Type        string           `json:"type"` // classic, consumer, share or streams
	State       string           `json:"state"`
	Assignor    string           `json:"assignor"` // how partitions are given to members
	Coordinator int32            `json:"coordinator"`
	Lag         int64            `json:"lag"` // the sum over all partitions with a committed offset
	Members     []groupMember    `json:"members"`
	Partitions  []groupPartition `json:"partitions"`

	// Classic groups have no epochs.
	Epoch           *int32 `json:"epoch,omitempty"`
	AssignmentEpoch *int32 `json:"assignmentEpoch,omitempty"`

	Queue      *describedQueue   `json:"queue,omitempty"`   // only for a share group
	Streams    *describedStreams `json:"streams,omitempty"` // only for a streams group
	warnings   []string
	partialLag bool // Lag leaves out some partitions, so the true lag may be higher
}

type groupMember struct {
	ID         string `json:"id"`
	InstanceID string `json:"instanceId,omitempty"`
	Client     string `json:"client"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`

	// Not in classic groups.
	Epoch      *int32             `json:"epoch,omitempty"`
	Assignment map[string][]int32 `json:"assignment,omitzero"`
	// Only in groups of the types consumer and streams.
	TargetAssignment map[string][]int32 `json:"targetAssignment,omitzero"`
	Protocol         string             `json:"protocol,omitempty"` // classic or consumer; not in a streams group
	Streams          *streamsMember     `json:"streams,omitempty"`
}

type groupPartition struct {
	Topic     string       `json:"topic"`
	Partition int32        `json:"partition"`
	Offset    *int64       `json:"offset"` // the committed offset, or a queue's start offset; null if there is none
	EndOffset *int64       `json:"endOffset"`
	Lag       *int64       `json:"lag"`
	Member    *groupMember `json:"member"` // null: nobody reads it, or it belongs to a queue

	Queue *queueRecords `json:"queue,omitempty"` // only for a share group
}

// describeGroup returns the state of a group. Its partitions are those with a committed offset and those that
// members read.
func describeGroup(ctx context.Context, cl connect.Cluster, name string) (Described, error) {
	found, err := admin.GroupState(ctx, cl.Client.Client, name)
	if err != nil {
		return Described{}, err
	}
	g := newDescribedGroup(found)
	if found.IsQueue() {
		err := g.addQueue(ctx, cl, found)
		return g, err
	}
	if found.Streams != nil {
		g.addStreams(found)
	}
	lags, _ := admin.Lags(ctx, cl.Client.Client, found) // an end offset that cannot be read is shown as unknown
	lag := lags[0]
	// In lag.Partitions, the field Member points into found.Members. This map translates it to the same member in g.Members.
	members := map[*admin.GroupMember]*groupMember{}
	for i := range found.Members {
		members[&found.Members[i]] = &g.Members[i]
	}
	for _, p := range lag.Partitions {
		if p.Committed >= 0 || p.Member != nil {
			g.Partitions = append(g.Partitions, groupPartition{
				Topic:     p.Topic,
				Partition: p.Partition,
				Offset:    output.Known(p.Committed),
				EndOffset: output.Known(p.End),
				Lag:       output.Known(p.Lag()),
				Member:    members[p.Member],
			})
		}
	}
	g.Lag = max(lag.Total(), 0) // the total is negative if it is unknown
	g.partialLag = lag.IsPartial()
	if omitted := lag.UncommittedText(); omitted != "" { // the lag leaves out partitions without a committed offset
		g.warnings = append(g.warnings, fmt.Sprintf("group %s: %s", name, omitted))
	}
	losses, unknownFacts := admin.GroupLosses(ctx, cl.Client.Client, found, lag) // records that the group has missed, and what could not be read
	for _, p := range losses {
		g.warnings = append(g.warnings, p.What+" "+p.Do)
	}
	g.warnOfUnknown(unknownFacts)
	return g, explain.For(lag.Err, "", "group %s", name)
}

// warnOfUnknown adds a warning for each fact that could not be read.
func (g *Described) warnOfUnknown(unknownFacts []diagnose.UnknownFact) {
	for _, fact := range unknownFacts {
		g.warnings = append(g.warnings, fmt.Sprintf("%v, so this lacks %s", explain.For(fact.Err, "", "group %s", g.Name), fact.What))
	}
}

// newDescribedGroup returns a group with its members, and without partitions.
func newDescribedGroup(found admin.Group) Described {
	g := Described{
		Name: found.Name, Type: found.Type, State: found.State, Assignor: found.Assignor, Coordinator: found.Coordinator,
		Members: []groupMember{}, Partitions: []groupPartition{},
	}
	if found.Type != admin.ClassicGroup {
		g.Epoch = &found.Epoch
		g.AssignmentEpoch = &found.AssignmentEpoch
	}
	for _, m := range found.Members {
		one := groupMember{ID: m.ID, InstanceID: m.InstanceID, Client: m.Client, Host: m.Host, Partitions: admin.CountPartitions(m.Assigned)}
		if found.Type != admin.ClassicGroup {
			one.Epoch = &m.Epoch
			one.Assignment = partitionsByTopic(m.Assigned)
		}
		if found.Type == admin.ConsumerGroup {
			one.TargetAssignment = partitionsByTopic(m.Target)
			if m.Classic { // a group of the type consumer can have members that still use the classic protocol
				one.Protocol = admin.ClassicGroup
			} else {
				one.Protocol = admin.ConsumerGroup
			}
		}
		g.Members = append(g.Members, one)
	}
	return g
}

func partitionsByTopic(set kadm.TopicsSet) map[string][]int32 {
	byTopic := map[string][]int32{}
	for _, t := range set.Sorted() {
		byTopic[t.Topic] = t.Partitions
	}
	return byTopic
}

// A view returns one table of a group, such as that of its partitions (partitionRows) or of its members (memberRows).
type view func(*Described) (header []string, rows [][]any)

// printGroups prints the groups as tables. Consecutive groups with the same columns share a table.
func printGroups(cmd *cobra.Command, groups []Described, shown view) error {
	out := cmd.OutOrStdout()
	var table *output.Table // collects rows until it is printed
	for _, g := range groups {
		header, rows := shown(&g)
		if table != nil && !slices.Equal(table.Header, header) {
			if err := table.Print(); err != nil {
				return err
			}
			table = nil
		}
		if table == nil {
			table = output.NewTable(out, header...)
		}
		isTerminal := table.Width > 0
		if isTerminal {
			fmt.Fprintln(out, output.Printable(g.summary()))
		}
		for _, row := range rows {
			table.Add(row...)
		}
	}
	if table == nil {
		return nil
	}
	return table.Print()
}

// summary is the line above the table on a terminal.
func (g *Described) summary() string {
	if g.Queue != nil {
		return g.queueSummary()
	}
	lag := fmt.Sprint(g.Lag)
	if g.partialLag {
		lag = "at least " + lag
	}
	line := fmt.Sprintf("%s is in the state %s, with %s and a lag of %s", g.Name, g.State, text.Count(len(g.Members), "member"), lag)
	if g.Type == admin.ConsumerGroup {
		line += fmt.Sprintf("; type consumer, assignor %s, group epoch %d, assignment epoch %d", g.Assignor, *g.Epoch, *g.AssignmentEpoch)
	}
	if g.Streams != nil {
		line += fmt.Sprintf("; type streams, %s, group epoch %d, assignment epoch %d",
			text.Count(g.Streams.instances, "instance"), *g.Epoch, *g.AssignmentEpoch)
	}
	return line
}

func (g *Described) partitionRows() (header []string, rows [][]any) {
	if g.Queue != nil {
		return g.queueRows()
	}
	for _, p := range g.Partitions {
		m := cmp.Or(p.Member, &groupMember{}) // empty columns if nobody reads the partition
		rows = append(rows, []any{g.Name, p.Topic, p.Partition, p.Offset, p.EndOffset, p.Lag, m.ID, m.Host, m.Client})
	}
	return []string{"GROUP", "TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER", "HOST", "CLIENT"}, rows
}

func (g *Described) memberRows() (header []string, rows [][]any) {
	if g.Streams != nil {
		return g.streamsMemberRows()
	}
	header = []string{"GROUP", "MEMBER", "HOST", "CLIENT", "PARTITIONS"}
	if g.Type == admin.ConsumerGroup {
		header = append(header, "TARGET", "EPOCH", "PROTOCOL")
	}
	for _, m := range g.Members {
		row := []any{g.Name, m.ID, m.Host, m.Client, m.Partitions}
		if g.Type == admin.ConsumerGroup {
			target := 0
			for _, partitions := range m.TargetAssignment {
				target += len(partitions)
			}
			row = append(row, target, *m.Epoch, m.Protocol)
		}
		rows = append(rows, row)
	}
	return header, rows
}
