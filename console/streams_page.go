package console

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/a-h/templ"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// The tabs of a streams group, in the URL's parameter "view". Without the parameter, the overview lists the instances.
const (
	tasksTab      = "tasks"
	membersTab    = "members"
	topologyTab   = "topology"
	partitionsTab = "partitions"
)

// streamsPage is what is shown above each tab of a streams group.
type streamsPage struct {
	Problems []diagnose.Problem
	Notes    []string
}

// streamsGroup builds the tabs of a streams group for one request.
type streamsGroup struct {
	admin.Group
	lag   admin.GroupLag
	query url.Values
}

func showStreamsGroup(r *request, g streamsGroup, notes []string) error {
	p := streamsPage{Problems: g.StreamsProblems(), Notes: notes}
	for i := range p.Problems {
		p.Problems[i].Affected = nil // the page is about this group, so it need not name it
	}
	if g.Streams.Err != nil {
		p.Notes = append(p.Notes, "Some tasks and partitions are missing: "+explain(g.Streams.Err)+".")
	}
	var content templ.Component
	var scripts []string
	switch g.query.Get("view") {
	case tasksTab:
		content = g.tasks().html()
	case membersTab:
		content = g.members().html()
	case topologyTab:
		content = g.topology().html()
	case partitionsTab:
		content = newGroupPartitions(g.query, g.lag).html()
	default:
		content = g.overview(r.groupPlots(g.Name, g.Coordinator)).html()
		scripts = []string{"plot.js"}
	}
	return r.show(page{title: g.Name, tabs: groupTabs(r.URL, g.Group), scripts: scripts, content: templ.Join(p.html(), content)})
}

// address returns the address of a tab with further parameters. Their names and values alternate.
func (g streamsGroup) address(tab string, parameters ...string) string {
	return address("/group", url.Values{"id": {g.Name}, "view": {tab}}, parameters...)
}

// clip shortens a name that a member has chosen. Such a name can be very long, and a page repeats it for many tasks.
func clip(name string) string {
	const limit = 200 // characters
	// Truncate adds an ellipsis, but takes a number of bytes. So first find the size in bytes of the characters to keep.
	kept := fmt.Sprintf("%.*s", limit, name)
	return text.Truncate(name, len(kept))
}

// taskName returns a name such as 0_3: the subtopology and the partition.
func taskName(t admin.Task) string {
	t.Subtopology = clip(t.Subtopology)
	return t.String()
}

// taskNames has the first tasks of a list that may be long.
type taskNames struct {
	First []string
	More  int    // the number of tasks that are left out
	All   string // the address of a page with all of them
}

func newTaskNames(sorted []admin.Task, all string) taskNames {
	const limit = 12
	names := taskNames{More: max(len(sorted)-limit, 0), All: all}
	for _, t := range sorted[:len(sorted)-names.More] {
		names.First = append(names.First, taskName(t))
	}
	return names
}

// instanceFilter limits a list to the process in the parameter "instance".
type instanceFilter struct {
	ProcessID string // shortened by clip, as in the links; "" chooses all
	Without   string // the address of the list without this filter
}

func (g streamsGroup) instanceFilter() instanceFilter {
	return instanceFilter{
		ProcessID: g.query.Get("instance"),
		Without:   address("/group", g.query, "instance", "", "page", ""),
	}
}

func (f instanceFilter) matches(processID string) bool {
	return f.ProcessID == "" || clip(processID) == f.ProcessID
}

// instanceLink returns a link to the tasks of a member's instance. The link shows the endpoint if there is one, because people
// know an instance better by its endpoint than by its process id.
func (g streamsGroup) instanceLink(m *admin.GroupMember) linkView {
	return linkView{
		Title:   clip(cmp.Or(m.Endpoint, m.ProcessID, "(without an id)")),
		Address: g.address(tasksTab, "instance", clip(m.ProcessID)),
	}
}

// isBehind reports whether a member has not reached the epoch of the target assignment. This is the only sign that a member is
// slow to give up a task, because brokers do not describe the tasks that they are revoking.
func (g streamsGroup) isBehind(m *admin.GroupMember) bool { return m.Epoch < g.AssignmentEpoch }
