package console

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
)

// A task of a streams group is "moving" while its owners differ from those in the target assignment.

// streamsOverview has the numbers and the instances of a streams group.
type streamsOverview struct {
	admin.Group
	Lag           lagSum
	Tasks, Moving int
	MovingAddress string
	List          *list // of instances
	Instances     []instanceRow
	Plots         *plots
}

type instanceRow struct {
	ProcessID, Endpoint, Host string
	Members                   int
	Behind                    bool // one of its members has not reached the epoch of the target assignment
	Active, Standby           taskNames
	Moving                    int    // the tasks that come, go, or change their member or role
	Lag                       lagSum // the lag of its active tasks

	TasksAddress, MembersAddress, MovingAddress string
}

// instanceSums is an instance with the sums of its tasks.
type instanceSums struct {
	admin.Instance
	moving int
	lag    lagSum
}

var instanceOrders = map[string]order[*instanceSums]{
	"instance": {compare: func(a, b *instanceSums) int { return cmp.Compare(a.ProcessID, b.ProcessID) }},
	"moving":   bySize(func(i *instanceSums) int64 { return int64(i.moving) }),
	"lag":      bySize(func(i *instanceSums) int64 { return i.lag.Records }),
}

func (g streamsGroup) overview(plots *plots) streamsOverview {
	tasks := g.allTasks()
	p := streamsOverview{Group: g.Group, Lag: totalLag(g.lag), Tasks: len(tasks), Plots: plots}
	p.MovingAddress = g.address(tasksTab, "moving", "1")
	for _, t := range tasks {
		if t.isMoving() {
			p.Moving++
		}
	}
	searchText := func(i *instanceSums) string {
		m := i.Members[0]
		return clip(m.ProcessID) + " " + clip(m.Endpoint) + " " + hostOf(*m)
	}
	var shown []*instanceSums
	shown, p.List = choose("/group", g.query, sumByInstance(g.Instances(), tasks), searchText, instanceOrders, "instance")
	p.List.SearchLabel = "Id or address contains"
	for _, one := range shown {
		p.Instances = append(p.Instances, g.instanceRow(one))
	}
	return p
}

// sumByInstance adds up, for each instance, the lag of its active tasks and the number of tasks that it gains or loses.
func sumByInstance(instances []admin.Instance, tasks []*task) (sums []*instanceSums) {
	byProcess := map[string]*instanceSums{}
	for _, one := range instances {
		sum := &instanceSums{Instance: one, lag: lagSum{Records: unknown}}
		byProcess[one.ProcessID] = sum
		sums = append(sums, sum)
	}
	for _, t := range tasks {
		if t.Active != nil {
			byProcess[t.Active.ProcessID].lag.add(t.lag)
		}
		for _, id := range t.changingProcesses() {
			byProcess[id].moving++
		}
	}
	return sums
}

func (g streamsGroup) instanceRow(one *instanceSums) instanceRow {
	first := one.Members[0] // gives the endpoint and the host of the instance
	id := clip(one.ProcessID)
	row := instanceRow{
		ProcessID: id, Endpoint: clip(first.Endpoint), Host: hostOf(*first), Members: len(one.Members), Moving: one.moving, Lag: one.lag,
		TasksAddress:   g.address(tasksTab, "instance", id),
		MembersAddress: g.address(membersTab, "instance", id),
		MovingAddress:  g.address(tasksTab, "instance", id, "moving", "1"),
	}
	var active, standby []admin.Task
	for _, m := range one.Members {
		row.Behind = row.Behind || g.isBehind(m)
		active = append(active, m.Tasks.Active...)
		standby = append(standby, m.Tasks.Standby...)
	}
	slices.SortFunc(active, admin.Task.Compare)
	slices.SortFunc(standby, admin.Task.Compare)
	row.Active = newTaskNames(active, row.TasksAddress)
	row.Standby = newTaskNames(standby, row.TasksAddress)
	return row
}
