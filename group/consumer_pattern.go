package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file resolves patterns. One resolution has three parts:
//
//  1. resolvePatterns checks under the group's lock whether it is due, and creates a patternJob.
//  2. patternJob.compute matches the topics in the background, without that lock.
//  3. patternJob.finish stores the results, under the lock again.
//
// A resolution matches either all topics, or only those that were created, deleted or expanded since
// the last one. The broker counts and remembers these changes in a topicChanges.

// patternInterval is the minimum time between two resolutions of a group's patterns.
const patternInterval = 10 * time.Second

// checkPattern checks a regular expression. The error wraps kerr.InvalidRegularExpression.
func checkPattern(text string) error {
	if err := namepattern.Check(text); err != nil {
		return apierror.New(kerr.InvalidRegularExpression,
			"SubscribedTopicRegex `%.*s` is not a valid regular expression: %v.", namepattern.MaxBytes, text, err)
	}
	return nil
}

// patternResolution says when the patterns of a group have to be matched against the topics.
type patternResolution struct {
	running          bool
	outdated         bool        // the next resolution must match all topics
	seenTopicChanges uint64      // how many topic changes the broker had counted when the last resolution began
	acls             acl.Version // the version of the ACLs when the last resolution began
	lastMS           int64       // when the last resolution ended, in ms since 1970
	lastFullMS       int64       // the same for the last resolution that matched all topics
	refused          bool        // the last result did not fit into memory
	// blocksAssignment is set if the group was loaded without the matched topics of a pattern. The target
	// assignment must not change until the pattern is resolved, because it may contain partitions of
	// those topics.
	blocksAssignment bool
}

// due reports whether a resolution should begin. s must have at least one pattern.
func (r *patternResolution) due(now time.Time, s *subscriptions, refresh time.Duration, changes topicChanges) bool {
	noneResolved := s.unresolved == len(s.patterns)
	switch {
	case r.running:
		return false
	case r.blocksAssignment: // the assignment waits for the result, so do not wait for patternInterval
		return true
	case noneResolved && !r.refused: // the first resolution begins at once, too, unless it has just failed for lack of memory
		return true
	}
	if now.Sub(time.UnixMilli(r.lastMS)).Abs() <= patternInterval { // Abs, because the clock may have been set back
		return false
	}
	return r.needsAll(now, s, refresh) || changes.count != r.seenTopicChanges
}

// needsAll reports whether all topics must be matched, even if none has changed. That happens at
// least once in each refresh interval, because a change of the ACLs can allow or deny topics.
func (r *patternResolution) needsAll(now time.Time, s *subscriptions, refresh time.Duration) bool {
	return s.unresolved > 0 || r.outdated || now.Sub(time.UnixMilli(r.lastFullMS)).Abs() > refresh
}

// resolvePatterns starts a resolution if one is due. It is called for a member that has a pattern.
func (c *consumerMembership) resolvePatterns(now time.Time, subject acl.Subject, free freeMemory, fx *effects) {
	r := &c.resolution
	refresh := c.limits.Env.Broker.Consumer.RegexRefresh
	changes := c.limits.Env.topicChanges()
	if !r.due(now, &c.subscriptions, refresh, changes) {
		return
	}
	job := &patternJob{owner: c, subject: subject, patterns: slices.Sorted(maps.Keys(c.subscriptions.patterns))}
	changed, complete := changes.since(r.seenTopicChanges)
	// The last results stay valid for the unchanged topics if the list of changes is complete, and the ACLs are the same.
	if complete && subject.Version() == r.acls && !r.needsAll(now, &c.subscriptions, refresh) {
		job.changed = lists.Distinct(changed)
		for _, text := range job.patterns {
			job.before = append(job.before, c.subscriptions.patterns[text].topics)
		}
	}
	r.running = true
	r.outdated = false
	r.seenTopicChanges = changes.count
	r.acls = subject.Version()
	// The growth must fit into both the memory of all groups and the group's own limit. The results replace the
	// old ones, so the budget also includes the memory that the subscriptions have now.
	maxGrowth := max(min(memorySize(free), c.roomInGroupLimit(c.size())), 0)
	job.budget = maxGrowth + c.subscriptions.memory
	job.snapshot, _ = c.limits.Env.topics()
	fx.Do(backgroundAction{job})
}

// finish stores the results. It raises the group epoch if a pattern matches other topics than before.
func (j *patternJob) finish(g *group, now time.Time, fx *effects) {
	c := j.owner
	if g.membership != membership(c) { // the group was deleted or has changed its type meanwhile
		return
	}
	changed, refused := c.storeMatches(now, j, g.freeMemory, fx)
	r := &c.resolution
	r.running = false
	r.blocksAssignment = false
	r.refused = refused
	r.lastMS = now.UnixMilli()
	if refused {
		fx.NoRoom = true  // reports the lack of memory to the coordinator
		r.outdated = true // the stored results lack some changes, so the next job cannot build on them
	}
	if j.matchesAllTopics() {
		r.lastFullMS = r.lastMS
	}
	if changed {
		c.raiseEpoch(cause{reason: reasonPatternChanged}, fx)
	}
	c.endStep(now, fx)
}

// storeMatches stores the topics that a job has found for each pattern. refused says that some of them did not fit into memory.
func (c *consumerMembership) storeMatches(now time.Time, j *patternJob, free freeMemory, fx *effects) (changed, refused bool) {
	sizeBefore := c.size()
	refused = len(j.results) < len(j.patterns) // compute has run out of its budget
	for i, topics := range j.results {
		p := c.subscriptions.patterns[j.patterns[i]]
		if p == nil { // no member subscribes with it any more
			continue
		}
		if p.resolved && slices.Equal(p.topics, topics) {
			continue
		}
		growth := namesSize(topics) - namesSize(p.topics)
		// The growth must fit into the group's own limit. Together with that of the earlier patterns, it must
		// also fit into the memory of all groups.
		totalGrowth := c.size() - sizeBefore + growth
		fits := growth <= 0 || (growth <= c.roomInGroupLimit(c.size()) && free.admitGrowth(totalGrowth, fx))
		if !fits {
			refused = true
			continue
		}
		if !slices.Equal(p.topics, topics) { // they can still be equal here, if the pattern was not resolved before
			changed = true
		}
		c.subscriptions.resolve(p, topics)
		c.writePattern(now, p)
	}
	return changed, refused
}
