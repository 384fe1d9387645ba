package console

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// task is a task of a streams group with the lag of its partitions. It reads the same partition of each of its input topics. A member
// owns it in one of two roles, active or standby.
type task struct {
	*admin.TaskOwners
	lag lagSum
}

// allTasks returns the tasks of the group, sorted.
func (g streamsGroup) allTasks() []*task {
	owners := g.TaskOwners()
	tasks := make([]*task, len(owners))
	for i := range owners {
		t := &task{&owners[i], lagSum{Records: unknown}}
		for _, topic := range t.Inputs {
			t.lag.add(g.lagOf(topic, t.Partition))
		}
		tasks[i] = t
	}
	return tasks
}

// lagOf returns the lag of one partition. An unknown lag has Partial set, which marks any sum that includes it as incomplete.
// Partial is not set for a partition that has never had a record, because such a partition cannot have a lag.
func (g streamsGroup) lagOf(topic string, partition int32) lagSum {
	at, found := slices.BinarySearchFunc(g.lag.Partitions, admin.PartitionLag{Topic: topic, Partition: partition}, admin.PartitionLag.Compare)
	if !found {
		return lagSum{Records: unknown, Partial: true}
	}
	p := g.lag.Partitions[at]
	mayHaveLag := p.End != 0
	return lagSum{Records: p.Lag(), Partial: p.Lag() == unknown && mayHaveLag}
}

// isMoving reports whether the task has other owners than in the target assignment.
func (t *task) isMoving() bool {
	return t.Active != t.TargetActive || !slices.Equal(t.Standbys, t.TargetStandbys)
}

// changingProcesses returns the ids of the processes in which a member gains or loses a role in the task.
func (t *task) changingProcesses() (ids []string) {
	if !t.isMoving() {
		return nil
	}
	changing := slices.Concat(lists.Without(t.Standbys, t.TargetStandbys), lists.Without(t.TargetStandbys, t.Standbys))
	if t.Active != t.TargetActive {
		changing = slices.Concat(changing, orNone(t.Active), orNone(t.TargetActive))
	}
	for _, m := range changing {
		ids = append(ids, m.ProcessID)
	}
	return lists.Distinct(ids)
}

// members returns the members that have the task in any role, now or in the target assignment.
func (t *task) members() []*admin.GroupMember {
	return slices.Concat(orNone(t.Active), t.Standbys, orNone(t.TargetActive), t.TargetStandbys)
}

// orNone returns a list of one member, or an empty one for nil.
func orNone(m *admin.GroupMember) []*admin.GroupMember {
	if m == nil {
		return nil
	}
	return []*admin.GroupMember{m}
}

type streamsTasks struct {
	List    *list
	Filter  instanceFilter
	Choices []linkView // all tasks, or the moving ones
	None    string     // says why the list is empty
	Rows    []taskRow
}

type taskRow struct {
	Name            string
	Partition       int32
	Inputs          []taskInput
	MoreInputs      int // the number of inputs that are not shown
	Lag             lagSum
	Active, Standby taskRole
}

type taskInput struct {
	Topic string
	Lag   lagSum
}

// taskRole says who has a task in one role, and who gets it.
type taskRole []taskOwner

type taskOwner struct {
	Instance linkView
	Thread   string
	Leaves   bool // it has the task now, but not in the target assignment
	Comes    bool // it has the task only in the target assignment
}

var taskOrders = map[string]order[*task]{
	"task": {compare: func(a, b *task) int { return a.Compare(b.Task) }},
	"lag":  bySize(func(t *task) int64 { return t.lag.Records }),
}

// tasks returns the page of the list that the URL's query selects.
func (g streamsGroup) tasks() streamsTasks {
	onlyMoving := g.query.Get("moving") != ""
	// The two links keep the current query, but set "moving" and go back to the first page.
	p := streamsTasks{Filter: g.instanceFilter(), None: g.whyNoTasks(onlyMoving), Choices: []linkView{
		{Title: "All", Address: address("/group", g.query, "moving", "", "page", ""), Current: !onlyMoving},
		{Title: "Moving", Address: address("/group", g.query, "moving", "1", "page", ""), Current: onlyMoving},
	}}
	tasks := lists.Filter(g.allTasks(), func(t *task) bool { return p.Filter.keeps(t, onlyMoving) })
	searched := func(t *task) string { return taskName(t.Task) + " " + strings.Join(t.Inputs, " ") }
	tasks, p.List = choose("/group", g.query, tasks, searched, taskOrders, "task")
	p.List.SearchLabel = "Task or topic contains"
	for _, t := range tasks {
		p.Rows = append(p.Rows, g.taskRow(t))
	}
	return p
}

// keeps reports whether the list of tasks shows this one. A filter without a ProcessID matches all instances. With onlyMoving, the
// task must be moving to or from a matching instance.
func (f instanceFilter) keeps(t *task, onlyMoving bool) bool {
	if onlyMoving {
		return slices.ContainsFunc(t.changingProcesses(), f.matches)
	}
	return f.ProcessID == "" || slices.ContainsFunc(t.members(), func(m *admin.GroupMember) bool { return f.matches(m.ProcessID) })
}

func (g streamsGroup) whyNoTasks(onlyMoving bool) string {
	switch {
	case onlyMoving:
		return "No task is moving."
	case g.query.Get("instance") != "":
		return "This instance has no tasks, or has left the group."
	}
	return "No tasks are known. A subtopology has tasks when all topics that it reads exist."
}

func (g streamsGroup) taskRow(t *task) taskRow {
	const maxInputs = 5
	row := taskRow{
		Name: taskName(t.Task), Partition: t.Partition, MoreInputs: max(len(t.Inputs)-maxInputs, 0), Lag: t.lag,
		Active:  g.taskRole(orNone(t.Active), orNone(t.TargetActive)),
		Standby: g.taskRole(t.Standbys, t.TargetStandbys),
	}
	for _, topic := range t.Inputs[:len(t.Inputs)-row.MoreInputs] {
		row.Inputs = append(row.Inputs, taskInput{topic, g.lagOf(topic, t.Partition)})
	}
	return row
}

// taskRole lists the present owners, followed by those that are new in the target assignment.
func (g streamsGroup) taskRole(now, target []*admin.GroupMember) (owners taskRole) {
	for _, m := range slices.Concat(now, lists.Without(target, now)) {
		owners = append(owners, taskOwner{
			Instance: g.instanceLink(m), Thread: threadName(m), Leaves: !slices.Contains(target, m), Comes: !slices.Contains(now, m),
		})
	}
	return owners
}

// threadName shortens a client id. By default, Kafka Streams makes it APPLICATION-PROCESS-THREAD, of which only THREAD is kept.
func threadName(m *admin.GroupMember) string {
	_, thread, found := strings.Cut(m.Client, "-"+m.ProcessID+"-")
	if !found {
		return clip(m.Client)
	}
	return clip(thread)
}
