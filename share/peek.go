package share

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

// maxMemberBytes limits the length of a member's id in the result of Peek, because clients may choose very long ids.
const maxMemberBytes = 255

var errLoading = errors.New("the leader has not loaded the state from the share coordinator yet")

// jobStates maps the queue's states of a job to their names in the result of Peek.
var jobStates = map[queue.JobState]sharestatus.JobState{
	queue.JobReady:     sharestatus.JobReady,
	queue.JobAcquired:  sharestatus.JobUnacknowledged,
	queue.JobWaiting:   sharestatus.JobWaiting,
	queue.JobBehindKey: sharestatus.JobWaitingForKey,
	queue.JobDead:      sharestatus.JobDead,
}

// Peek lists unfinished records of a share group, and delivers none. If the share-partition is not loaded, Peek begins the load,
// and the caller must ask again. If the group has no start offset in the partition yet, Peek stores none, and the result is Provisional.
func (m *Manager) Peek(ctx context.Context, group string, q *sharestatus.JobsQuery) sharestatus.Jobs {
	jobs, err := m.peek(ctx, group, q)
	if err != nil {
		return sharestatus.Jobs{Unavailable: err.Error()}
	}
	return jobs
}

func (m *Manager) peek(ctx context.Context, group string, q *sharestatus.JobsQuery) (sharestatus.Jobs, error) {
	topic, ok := m.cfg.View.Snapshot().Topic(q.Topic)
	if !ok {
		return sharestatus.Jobs{}, kerr.UnknownTopicOrPartition
	}
	id := PartitionID{topic.ID, q.Partition}
	l, err := m.leadership(id)
	if err != nil {
		return sharestatus.Jobs{}, err
	}
	key := state.Key{Group: group, TopicID: id.Topic, Partition: id.Partition}
	p := m.loaded(key)
	if p == nil || p.leadership != l { // it is not loaded, or was loaded during an earlier leadership
		p, err = m.loadIfStarted(ctx, key)
		switch {
		case err != nil:
			return sharestatus.Jobs{}, err
		case p == nil: // the group has no start offset here yet
			return provisionalJobs(ctx, l, &m.cfg.Settings(group).Queue, q)
		}
	}
	return p.peek(ctx, q)
}

// provisionalJobs returns the jobs that a group would get if its first fetch came now.
func provisionalJobs(ctx context.Context, l replica.Leadership, rules *queue.Rules, q *sharestatus.JobsQuery) (sharestatus.Jobs, error) {
	found := sharestatus.Jobs{Provisional: true}
	log, err := l.Log()
	if err != nil {
		return found, err
	}
	end := log.HighWatermark()
	if rules.ReadCommitted {
		end = log.LastStableOffset()
	}
	start, err := firstOffset(ctx, l.Partition(), rules)
	if err != nil {
		return found, err
	}
	if !q.Wants(sharestatus.JobReady) {
		return found, nil // before the first fetch all jobs are ready, so the query matches none
	}
	start = max(start, q.From)
	gaps, err := log.Gaps(start)
	if err != nil {
		return found, err
	}
	for offset := gaps.Skip(start); offset < end && len(found.Jobs) < q.Limit; offset = gaps.Skip(offset + 1) {
		found.Jobs = append(found.Jobs, sharestatus.Job{Offset: offset, State: sharestatus.JobReady})
	}
	return found, nil
}

func (p *partition) peek(ctx context.Context, q *sharestatus.JobsQuery) (found sharestatus.Jobs, err error) {
	// Keys can be read only after the load. If it ended during this peek, the report would show every job as ready.
	if _, loaded := p.report(); !loaded {
		return found, errLoading
	}
	p.finder.readKeysForPeek(ctx) // so that the report can show which keys block the most records
	jobs, keys, loaded := p.listJobs(q)
	if !loaded {
		return found, errLoading
	}
	members := p.manager.sessions.members(p.key.Group)
	origin := p.manager.origin()
	rules := p.rules()
	for _, j := range jobs {
		found.Jobs = append(found.Jobs, describeJob(j, members, origin, rules))
	}
	for _, k := range keys {
		first := describeJob(k.first, members, origin, rules)
		found.Keys = append(found.Keys, sharestatus.BlockingKey{First: first, Waiting: k.waiting})
	}
	return found, nil
}

// blockingKey is the first unfinished record of a key, and the number of records that wait behind it.
type blockingKey struct {
	first   queue.Job
	waiting int64
}

// listJobs returns what a query asks for, all from the same moment. loaded is false if the share-partition has no state
// yet.
func (p *partition) listJobs(q *sharestatus.JobsQuery) (jobs []queue.Job, keys []blockingKey, loaded bool) {
	var wanted [queue.JobDead + 1]bool // indexed by state; JobDead is the last one
	for s, name := range jobStates {
		wanted[s] = q.Wants(name)
	}
	isWanted := func(s queue.JobState) bool { return wanted[s] }
	isNotBehindKey := func(s queue.JobState) bool { return s != queue.JobBehindKey }

	p.mu.Lock()
	defer p.unlockAndRunEffects()
	in := p.input()
	jobs = p.machine.Jobs(q.From, q.Limit, isWanted, in)
	if q.Keys {
		for _, k := range p.machine.BlockingKeys(sharestatus.MaxBlockingKeys) {
			// BlockingKeys gives only the offset of the blocking record. To get its details, ask Jobs for one job from that offset
			// on. The filter spares Jobs a search among the blocked records. If there is no job at that offset, the report has only
			// the offset.
			key := blockingKey{first: queue.Job{Offset: k.Offset}, waiting: k.Waiting}
			next := p.machine.Jobs(k.Offset, 1, isNotBehindKey, in)
			if len(next) == 1 && next[0].Offset == k.Offset {
				key.first = next[0]
			}
			keys = append(keys, key)
		}
	}
	// Listing the jobs can change the state, for example by ending expired locks. The state machine's method Report starts the write of
	// such changes, and says whether the state is loaded.
	_, loaded = p.machine.Report(in)
	return jobs, keys, loaded
}

// describeJob converts a job for the report. The times of a job are durations since origin.
func describeJob(j queue.Job, members map[queue.Holder]string, origin time.Time, rules *queue.Rules) sharestatus.Job {
	job := sharestatus.Job{Offset: j.Offset, State: jobStates[j.State], Deliveries: j.Deliveries}
	if j.State == queue.JobAcquired {
		job.Member = members[j.Holder]
		job.SinceMS = origin.Add(j.Since).UnixMilli()
	}
	hasTimedLock := j.State == queue.JobAcquired && !rules.SessionLock // a session lock does not expire while its member lives
	if j.State == queue.JobWaiting || hasTimedLock {
		job.DueMS = origin.Add(j.Due).Round(time.Millisecond).UnixMilli()
	}
	return job
}

// members returns the ids of a group's members that have a share session. The map's key is the session's number (Holder), which an
// acquired job has instead of the member's id.
func (t *sessions) members(group string) map[queue.Holder]string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	members := map[queue.Holder]string{}
	for key, s := range t.byKey {
		if key.group == group {
			members[s.holder] = key.member[:min(len(key.member), maxMemberBytes)]
		}
	}
	return members
}
