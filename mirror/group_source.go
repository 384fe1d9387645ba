package mirror

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file reads the groups of a mirror's source cluster, and makes a job for each one that this broker has to copy. The offsets
// of a queue are the start offsets of its partitions, and only they show which topics it reads.

// deniedPause is how long the mirror waits before it repeats an optional request that the source has denied. The source logs
// each denial.
const deniedPause = time.Minute

// list returns the source's groups that match the mirror's pattern.
//
// The source does not list a queue that has had no member yet, but may have settings under its name. Its first workers may start
// in this cluster, and need those settings. So list also searches for these "unlisted" names, but only if the mirror has a topic
// pattern: the queue's topics are unknown, and might match it. list sets r.QueuesHidden if the source denies the search.
func (s *groupSync) list(ctx context.Context, m *mirrorconfig.Mirror, r *mirrorstatus.Round) ([]source.Group, error) {
	unmatched := func(g source.Group) bool { return !m.Groups.Matches(g.Name) }
	listed, err := s.client.Groups(ctx)
	listed = slices.DeleteFunc(listed, unmatched)
	r.GroupsListed = len(listed)
	if err != nil {
		return listed, err
	}
	if m.Topics == (mirrorconfig.Pattern{}) { // there is no topic pattern
		return listed, nil
	}
	if time.Since(s.searchDeniedAt) < deniedPause {
		r.QueuesHidden = true
		return listed, nil
	}
	unlisted, err := s.client.UnlistedQueues(ctx, listed)
	if source.StateOf(err) == mirrorstatus.Denied {
		r.QueuesHidden = true
		s.searchDeniedAt = time.Now()
		return listed, nil
	}
	return append(listed, slices.DeleteFunc(unlisted, unmatched)...), err
}

// readSource returns a job for each of the groups that this broker coordinates now. Each job has the group's offsets at the
// source. The job of a queue also has the queue's settings there.
func (s *groupSync) readSource(ctx context.Context, sourceGroups []source.Group) (jobs []*groupJob) {
	var nonQueues, allQueues []string
	var listedQueues []string
	for _, g := range sourceGroups {
		stored, err := s.cfg.Groups.Copied(g.Name) // what the coordinator here knows of the group
		if err != nil {                            // this broker is not the group's coordinator, or is still loading it
			continue
		}
		job := &groupJob{
			Group:             mirrorstatus.Group{Name: g.Name, MembersAtSource: g.HasMembers, MembersHere: stored.HasMembers},
			localGroup:        *newLocalGroup(s.cfg, s.topics, g.Name, stored),
			isUnlisted:        g.Unlisted,
			comparedLastRound: s.comparedLastRound[g.Name],
			isStreamsGroup:    g.Streams,
		}
		job.isQueueAtSource = g.Queue
		jobs = append(jobs, job)
		switch {
		case !g.Queue:
			nonQueues = append(nonQueues, g.Name)
		case g.Unlisted:
			allQueues = append(allQueues, g.Name)
		default:
			allQueues = append(allQueues, g.Name)
			listedQueues = append(listedQueues, g.Name)
		}
	}
	sourceOffsets := s.client.Offsets(ctx, nonQueues, listedQueues)
	settings := s.client.QueueSettings(ctx, allQueues)
	for _, g := range jobs {
		g.sourceOffsets = sourceOffsets[g.Name].Offsets
		g.Error = errorText(sourceOffsets[g.Name].Err)
		g.sourceSettings = settings[g.Name]
	}
	return jobs
}

// mightConsumeMirroredTopic reports whether a queue whose topics are unknown might later read a topic of the mirror. For that, the
// mirror must have a topic pattern. And if this cluster has a group of the same name, that group must be a queue too.
func (g *groupJob) mightConsumeMirroredTopic(m *mirrorconfig.Mirror) bool {
	// An unlisted name could be a consumer group's. It counts as a queue only if it has queue settings, or its settings are unknown.
	hasQueueSettings := g.sourceSettings.Own // the source has at least one value that is set for this group, and is no default
	isQueue := !g.isUnlisted || hasQueueSettings || g.sourceSettings.Err != nil
	hasTopicPattern := m.Topics != (mirrorconfig.Pattern{})
	return isQueue && !g.hasOtherType() && hasTopicPattern
}
