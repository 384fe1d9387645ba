package group

import (
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/namepattern"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds the topics that match a pattern. That can take long, so it runs in the background, without the group's lock.

const (
	// patternTimeSlice is how long one group matches topics before the next group gets its turn.
	patternTimeSlice = 10 * time.Millisecond
	// maxKeptPatterns is how many groups keep their compiled pattern between time slices. The
	// memory limit does not count compiled patterns, so further groups compile again in each slice.
	maxKeptPatterns = 32
)

// patternJob matches all patterns of a group against the topics. It sees only the topics that one member is allowed to describe:
// the member whose request has started the job.
type patternJob struct {
	owner    *consumerMembership // gets the results afterwards; compute must not use it
	snapshot *cluster.Snapshot
	subject  acl.Subject // the rights of that member
	patterns []string
	budget   memorySize // the memory that is left for results
	// These two fields are nil if the job matches all topics. Otherwise j.before has the last result of each pattern, and the
	// job matches only the topics in j.changed, which is sorted.
	before  [][]string
	changed []string

	results [][]string // the matched topics of each finished pattern; patterns beyond the budget get no entry

	names   []string       // the topics to match; only those that the member is allowed to describe
	expr    *regexp.Regexp // the pattern that is being matched; nil if it is not compiled
	next    int            // index of the next name to match
	matched []string       // the names that have matched expr so far
}

func (j *patternJob) matchesAllTopics() bool { return j.before == nil }

// currentPattern returns the index of the first pattern without a result.
func (j *patternJob) currentPattern() int { return len(j.results) }

// compute matches the patterns in time slices. The semaphore shared.matching admits one group at a time.
// All patterns together therefore use one processor, and a slow pattern does not hold up other
// groups.
func (j *patternJob) compute(ctx context.Context, shared *Coordinator) {
	keepsCompiled := shared.patternJobs.Add(1) <= maxKeptPatterns
	defer shared.patternJobs.Add(-1)
	for len(j.results) < len(j.patterns) && j.budget >= 0 {
		if ctx.Err() != nil || shared.matching.Acquire(ctx) != nil {
			return
		}
		j.match(patternTimeSlice)
		shared.matching.Release()
		if !keepsCompiled {
			j.expr = nil
		}
	}
}

// match continues with the first unfinished pattern, until that pattern is finished or the time
// slice is over.
func (j *patternJob) match(slice time.Duration) {
	if j.names == nil {
		j.names = j.describable()
	}
	if j.expr == nil {
		var err error
		if j.expr, err = namepattern.Compile(j.patterns[j.currentPattern()]); err != nil {
			// This broker refuses invalid patterns, but another one may have stored one. Skip all names: the pattern matches nothing.
			j.next = len(j.names)
		}
	}
	end := time.Now().Add(slice)
	for j.next < len(j.names) {
		if name := j.names[j.next]; j.expr.MatchString(name) {
			j.matched = append(j.matched, name)
		}
		j.next++
		const namesPerClockRead = 8 // saves reading the clock after every name
		if j.next%namesPerClockRead == 0 && time.Now().After(end) {
			return
		}
	}
	j.finishPattern()
}

// finishPattern stores the topics that have matched the current pattern, if they fit into the budget, and prepares for the next one.
func (j *patternJob) finishPattern() {
	if !j.matchesAllTopics() { // only the changed topics were matched, so add the others from the last result
		j.matched = append(j.matched, j.unchanged(j.before[j.currentPattern()])...)
	}
	slices.Sort(j.matched)
	j.budget -= namesSize(j.matched)
	if j.budget >= 0 {
		j.results = append(j.results, j.matched)
	}
	j.expr = nil
	j.matched = nil
	j.next = 0
}

// describable returns the names to match: those of the topics that the subject may describe.
// The result is never nil, because nil in j.names means that they have not been listed yet.
func (j *patternJob) describable() []string {
	names := []string{}
	add := func(t *cluster.Topic) {
		if j.subject.Allowed(acl.Topic, t.Name).Has(acl.Describe) {
			names = append(names, t.Name)
		}
	}
	if j.matchesAllTopics() {
		for t := range j.snapshot.Topics() {
			add(t)
		}
	}
	for _, name := range j.changed {
		if t, exists := j.snapshot.Topic(name); exists {
			add(t)
		}
	}
	return names
}

// unchanged returns the given topics without those in j.changed, which the job matches again.
func (j *patternJob) unchanged(topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		_, changed := slices.BinarySearch(j.changed, name)
		return changed
	})
}
