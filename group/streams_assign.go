package group

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/group/internal/assignor"
)

// This file computes the targets of a streams group. updateTargets copies the group into a streamsJob, streamsJob.compute runs
// the assignor on that copy, and setTargets stores the result. A large job computes in the background, and streamsJob.finish
// then calls setTargets.

// streamsJob computes the targets for one group epoch. It also builds the table of endpoints, which tells interactive queries
// which instance of the application serves which partitions. It has its own copy of the input, so it can run unlocked.
type streamsJob struct {
	epoch    int32
	topology *checkedTopology
	layout   *topicLayout // the tasks that the topology has with the current topics
	standbys int          // how many standby tasks each stateful task gets
	members  []streamsJobMember

	endpoints []byte // set by compute; see encodeEndpoints
}

type streamsJobMember struct {
	member   *streamsMember // only for setTargets, because streamsJob.compute can run without the group's lock
	id       string
	process  string
	endpoint *Endpoint
	target   taskSet
	changed  bool // the assignor has changed the target
}

// updateTargets runs the assignor if that is due. It reports whether it has started a job in the background.
// If the targets would not fit into memory, the assignor does not run.
func (s *streamsMembership) updateTargets(now time.Time, free freeMemory, fx *effects) (started bool) {
	inInitialDelay := now.Before(s.delayedUntil) // a group that was empty waits for more members
	if !s.assignmentDue(now) || inInitialDelay {
		return false
	}
	maxTasks := s.layout.maxTasks(s.standbys)
	free = min(free, freeMemory(s.roomInGroupLimit(s.size()))) // a single group has a memory limit of its own, too
	if !s.reserve(maxTasks, assignedTaskBytes, free, fx) {
		return false
	}
	job := s.newJob()
	jobSize := len(job.members) + maxTasks
	inBackground := s.runAssignor(job, jobSize, fx)
	if inBackground {
		return true
	}
	s.setTargets(now, job)
	return false
}

func (s *streamsMembership) newJob() *streamsJob {
	job := &streamsJob{epoch: s.epoch, topology: s.topology, layout: s.layout, standbys: s.standbys}
	job.members = make([]streamsJobMember, 0, len(s.members.byID))
	for _, m := range s.members.byID {
		job.members = append(job.members, streamsJobMember{member: m, id: m.id, process: m.process, endpoint: m.endpoint, target: m.target})
	}
	return job
}

// compute runs the assignor. It first sorts the members, which come from a map, so that the same group always gives the same result.
func (j *streamsJob) compute(context.Context, *Coordinator) {
	slices.SortFunc(j.members, func(a, b streamsJobMember) int { return strings.Compare(a.id, b.id) })
	input := j.input()
	actives, standbys := assignor.Sticky(input)
	for i := range j.members {
		m, thread := &j.members[i], &input.Members[i]
		m.changed = !slices.Equal(actives[i], thread.Active) || !slices.Equal(standbys[i], thread.Standby)
		if m.changed {
			m.target = make(taskSet, 0, len(actives[i])+len(standbys[i]))
			m.target = j.appendTasks(m.target, actives[i], active)
			m.target = j.appendTasks(m.target, standbys[i], standby)
		}
		// encodeEndpoints reads the new targets from input.Members.
		thread.Active = actives[i]
		thread.Standby = standbys[i]
	}
	j.endpoints = j.encodeEndpoints(input.Members)
}

// input returns the group as the assignor sees it, with the present targets. It has no tasks to assign unless the layout is ready,
// which means that the topics allow the tasks to run.
func (j *streamsJob) input() *assignor.Application {
	subtopologies := j.topology.Subtopologies
	a := &assignor.Application{
		Tasks:    make([]int32, len(subtopologies)),
		Stateful: make([]bool, len(subtopologies)),
		Standbys: j.standbys,
		Members:  make([]assignor.Thread, len(j.members)),
	}
	if j.layout.ready() {
		a.Tasks = j.layout.Tasks
	}
	for i := range subtopologies {
		a.Stateful[i] = len(subtopologies[i].Changelogs) > 0
	}
	processes := map[string]int32{} // the assignor wants the instances numbered from 0
	for i := range j.members {
		m := &j.members[i]
		if _, seen := processes[m.process]; !seen {
			processes[m.process] = int32(len(processes))
		}
		a.Members[i] = assignor.Thread{
			Process: processes[m.process],
			Active:  j.numbered(inRole(m.target, active)),
			Standby: j.numbered(inRole(m.target, standby)),
		}
	}
	return a
}

// unknownSubtopology is the index for a subtopology that is in a target but not in the topology.
// Only a damaged log causes that.
const unknownSubtopology = -1

// numbered converts tasks to the assignor's form. There a task is a Partition, whose Topic is the index of the subtopology.
func (j *streamsJob) numbered(tasks taskSet) []assignor.Partition {
	list := make([]assignor.Partition, len(tasks))
	for i, t := range tasks {
		subtopology, found := j.topology.indexes[t.id.subtopology]
		if !found {
			subtopology = unknownSubtopology
		}
		list[i] = assignor.Partition{Topic: int32(subtopology), Index: t.id.partition}
	}
	return list
}

// appendTasks converts tasks from the assignor's form, and appends them with the given role.
func (j *streamsJob) appendTasks(tasks taskSet, list []assignor.Partition, role taskRole) taskSet {
	for _, t := range list {
		tasks = append(tasks, memberTask{id: task{taskID{j.topology.Subtopologies[t.Topic].ID, t.Index}, role}})
	}
	return tasks
}

// setTargets stores the result of a job.
func (s *streamsMembership) setTargets(now time.Time, job *streamsJob) {
	for i := range job.members {
		if a := &job.members[i]; a.changed {
			s.setTarget(a.member, a.target)
		}
	}
	s.completeTargets(now, job.epoch)
	// The job's endpoints may be out of date. While it ran in the background, all its members may have left, and new ones may
	// have brought another topology.
	if len(s.members.byID) > 0 && job.topology == s.topology {
		s.setEndpoints(job.endpoints)
	}
}

// finish stores the result of a job that ran in the background, unless the group no longer waits for this job.
func (j *streamsJob) finish(g *group, now time.Time, fx *effects) {
	s, ok := g.membership.(*streamsMembership)
	if !ok || !s.isRunning(j) {
		return
	}
	s.setTargets(now, j)
	s.endJob(now, fx) // continues the heartbeat that has waited for the targets
	s.endStep(now, fx)
}
