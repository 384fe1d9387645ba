package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// threadsOf returns members without tasks, for processes of these sizes.
func threadsOf(sizes ...int) (members []Thread) {
	for process, n := range sizes {
		for range n {
			members = append(members, Thread{Process: int32(process)})
		}
	}
	return members
}

// assignTasks runs the assignor, checks what holds for each result, and makes it the members' targets. It returns how many
// active tasks went to a process that lacked their state, and how many replicas went to a member that did not have them.
func assignTasks(t testing.TB, a *Application) (cold, moved int) {
	t.Helper()
	type place struct {
		task    Partition
		process int32
	}
	had := map[place]bool{}
	processes := 0
	for _, m := range a.Members {
		processes = max(processes, int(m.Process)+1)
		for _, task := range slices.Concat(m.Active, m.Standby) {
			had[place{task, m.Process}] = true
		}
	}
	active, standby := Sticky(a)
	actives, standbys, has := map[Partition]int{}, map[Partition]int{}, map[place]bool{}
	var counts []int
	for i := range a.Members {
		m := &a.Members[i]
		for k, task := range slices.Concat(active[i], standby[i]) {
			if has[place{task, m.Process}] {
				t.Fatalf("process %d has task %v twice", m.Process, task)
			}
			has[place{task, m.Process}] = true
			before, tally := m.Standby, standbys
			if k < len(active[i]) {
				before, tally = m.Active, actives
				if !had[place{task, m.Process}] {
					cold++
				}
			}
			tally[task]++
			if !slices.Contains(before, task) {
				moved++
			}
		}
		m.Active, m.Standby = active[i], standby[i]
		counts = append(counts, len(m.Active))
	}
	if slices.Max(counts)-slices.Min(counts) > 1 {
		t.Fatalf("the members have %v active tasks", counts)
	}
	for _, stateful := range []bool{true, false} {
		for _, task := range a.appendTasks(nil, stateful) {
			want := 0
			if stateful {
				want = min(a.Standbys, processes-1)
			}
			if actives[task] != 1 || standbys[task] != want {
				t.Fatalf("task %v is active %d times and a standby %d times, want 1 and %d", task, actives[task], standbys[task], want)
			}
			delete(actives, task)
		}
	}
	if len(actives) > 0 {
		t.Fatalf("the tasks %v do not exist", actives)
	}
	return cold, moved
}

func TestStickySpreadsEachSubtopology(t *testing.T) {
	together := &Application{Tasks: []int32{4, 4}, Stateful: []bool{false, true}, Members: threadsOf(1, 1)}
	assignTasks(t, together)
	later := &Application{Tasks: []int32{4, 4}, Stateful: []bool{false, true}, Members: threadsOf(1)}
	assignTasks(t, later)
	later.Members = append(later.Members, Thread{Process: 1})
	assignTasks(t, later)
	const want = "[{0 0} {0 2} {1 0} {1 2}] [{0 0} {0 1} {1 0} {1 1}]"
	if got := fmt.Sprint(together.Members[0].Active, later.Members[0].Active); got != want {
		t.Errorf("the first member has %s, want %s", got, want)
	}
}

func TestStickySpreadsFewTasksOverProcesses(t *testing.T) {
	a := &Application{Tasks: []int32{4}, Stateful: []bool{true}, Members: threadsOf(4, 4)}
	assignTasks(t, a)
	first := 0
	for _, m := range a.Members[:4] {
		first += len(m.Active)
	}
	if first != 2 {
		t.Errorf("the first process has %d tasks, want 2", first)
	}
}

func TestStickyEvensOutStandbys(t *testing.T) {
	for members := 2; members < 12; members++ {
		for each := 1; each < 4; each++ {
			a := &Application{Tasks: []int32{int32(members * each)}, Stateful: []bool{true}, Standbys: 1, Members: threadsOf(slices.Repeat([]int{1}, members)...)}
			assignTasks(t, a)
			for _, m := range a.Members {
				if len(m.Standby) != each {
					t.Errorf("one of %d members has %d standby tasks, want %d", members, len(m.Standby), each)
				}
			}
		}
	}
}

// The standbys of a member's tasks are spread, so most have room to take over.
func TestStickyPromotesStandbys(t *testing.T) {
	a := &Application{Tasks: []int32{500, 500}, Stateful: []bool{true, true}, Standbys: 1, Members: threadsOf(slices.Repeat([]int{4}, 25)...)}
	assignTasks(t, a)
	a.Members = a.Members[:96] // a process with 40 active tasks has gone
	if cold, _ := assignTasks(t, a); cold > 4 {
		t.Errorf("%d of 40 tasks went to a process without their state", cold)
	}
}

func TestStickyKeepsTasksInTheirProcess(t *testing.T) {
	a := &Application{Tasks: []int32{12}, Stateful: []bool{true}, Members: threadsOf(1, 1)}
	assignTasks(t, a)
	a.Members = append(a.Members, threadsOf(1, 1)...) // each process gets a second thread
	slices.Reverse(a.Members[2:])
	if cold, _ := assignTasks(t, a); cold > 0 {
		t.Errorf("%d tasks went to the other process", cold)
	}
}

func TestStickyWithRandomChanges(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		a := &Application{Tasks: make([]int32, 3), Stateful: []bool{true, false, true}, Members: threadsOf(1, 1, 1, 1)[:1+seed%4]}
		processes := int32(len(a.Members))
		for range 12 {
			before := slices.Clone(a.Members)
			onlyJoin := false
			switch random.IntN(4) {
			case 0:
				a.Tasks[random.IntN(3)] = random.Int32N(9)
			case 1:
				a.Standbys = random.IntN(4)
			case 2:
				a.Members, onlyJoin = append(a.Members, Thread{Process: random.Int32N(processes)}), true
			case 3:
				a.Members = a.Members[:max(len(a.Members)-1, int(processes))]
			}
			assignTasks(t, a)
			if onlyJoin {
				expectNoActiveTaskMovesBetween(t, before, a.Members)
			}
			before = slices.Clone(a.Members)
			assignTasks(t, a)
			expectNoActiveTaskMovesBetween(t, before, a.Members)
		}
	}
}

// expectNoActiveTaskMovesBetween checks that no member that was there before has got an active task.
func expectNoActiveTaskMovesBetween(t *testing.T, before, after []Thread) {
	t.Helper()
	for m := range before {
		for _, task := range after[m].Active {
			if !slices.Contains(before[m].Active, task) {
				t.Fatalf("member %d got task %v without need:\n%v\n%v", m, task, before, after)
			}
		}
	}
}

func TestStickyLeavesAnUnchangedGroupAlone(t *testing.T) {
	for _, sizes := range [][]int{{4, 4, 4}, {1, 3}, {1, 1, 8}} {
		a := &Application{Tasks: []int32{24, 7}, Stateful: []bool{true, false}, Standbys: 1, Members: threadsOf(sizes...)}
		assignTasks(t, a)
		if _, moved := assignTasks(t, a); moved > 0 {
			t.Errorf("processes of the sizes %v: %d replicas move", sizes, moved)
		}
	}
}
