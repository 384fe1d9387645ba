package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func TestInvalidPatterns(t *testing.T) {
	for _, pattern := range []string{"(", "a)(b", "(?=a)", strings.Repeat("a", 1025), strings.Repeat(".{0,1000}", 3), `(?i)[B-\x{1E942}B-\x{1E942}]`} {
		is(t, pattern[:min(len(pattern), 30)], checkPattern(pattern), kerr.InvalidRegularExpression)
	}
}

func TestPatternIsResolved(t *testing.T) {
	l := newConsumerLab(t)
	l.settings.Consumer.SessionTimeout = time.Hour
	l.expect(joining("x").matching("("), "INVALID_REGULAR_EXPRESSION")
	l.wrote(0)
	l.expect(joining("x").matching("[b-z]"), "1 []")
	l.wrote(0, "5 8", "16 3")
	l.expect(beating("x", 1), "2 [b0 b1]")
	l.logged(reasonPatternChanged)

	l.changeTopic("c", 1)
	l.wait(patternInterval)
	l.expect(beating("x", 2), "2")
	l.expect(beating("x", 2), "2")
	l.wait(time.Millisecond)
	l.expect(beating("x", 2), "2")
	l.expect(beating("x", 2), "3 [b0 b1 c0]")
	l.failOver()
	l.expect(beating("x", 3), "3")

	// A member that has lost its rights loses the topics at the next refresh.
	l.wait(time.Minute)
	l.expect(beating("x", 3), "3")
	denied := beating("x", 3)
	denied.Subject = acl.NewSnapshot(acl.Policy{}).Subject(protocol.Anonymous, "h")
	l.wait(l.broker.Consumer.RegexRefresh)
	l.expect(denied, "3")
	l.expect(denied, "3")
	l.wait(time.Millisecond)
	l.expect(denied, "3")
	l.expect(denied, "3 []")

	n := len(l.batches)
	l.expect(l.owning("x", 3, "").matching(""), "5")
	l.wrote(n, "5 -16 3 6 8")
}

// The topics of a pattern may not fit into a record. A fail-over must not take the partitions away then.
func TestPatternWithTooManyTopicsForARecord(t *testing.T) {
	l := newConsumerLab(t)
	l.limits.Env.maxBatchBytes = func(string) (int, bool) { return 400, true }
	l.setTopic(strings.Repeat("c", 200), 1)
	l.ask(joining("x").matching("c+"))
	l.wrote(0, "5 8", "-16 3")
	l.ask(beating("x", 1))
	l.failOver()
	l.expect(beating("x", 2), "2")
	l.expect(beating("x", 2), "3")
	l.same("partitions", len(l.consumers().held.ids), 1)
}

func TestPatternThatMatchesEverythingStaysWithinTheMemory(t *testing.T) {
	l := newConsumerLab(t)
	for i := range 500 {
		l.setTopic(fmt.Sprint("topic", i), 1)
	}
	l.room = 200_000
	for i := range 20 {
		l.ask(joining(fmt.Sprint(i)).matching(fmt.Sprint(".*|", i)))
	}
	for range 3 {
		l.wait(11 * time.Second)
		l.ask(joining("0").matching(".*|0"))
	}
	if size := int(l.g.size()); size > l.room || !l.noRoom {
		t.Errorf("the group takes %d of %d bytes; warning: %v", size, l.room, l.noRoom)
	}
	l.same("partitions", l.consumers().partitions, 508) // also those of the internal topic
}

// Two groups match in turns, so the one with few patterns does not wait for all of the other's.
func TestPatternsOfGroupsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newConsumerLab(t)
		job := func(patterns ...string) *patternJob {
			return &patternJob{snapshot: l.view.Snapshot(), subject: acl.Unrestricted, patterns: patterns, budget: 1 << 20}
		}
		long, short := job("a", "b", "c"), job("a")
		l.c.matching.Take()
		for _, j := range []*patternJob{long, short} {
			go j.compute(context.Background(), l.c)
			synctest.Wait()
		}
		go func() { l.c.matching.Take() }() // takes the third turn and keeps it
		synctest.Wait()
		l.c.matching.Release()
		synctest.Wait()
		l.same("results", []int{len(long.results), len(short.results)}, "[1 1]")
		l.c.matching.Release()
	})
}

func TestPatternIsCompiledOnce(t *testing.T) {
	j := &patternJob{names: strings.Fields(strings.Repeat("a b ", 10)), patterns: []string{"a"}, budget: 1 << 20}
	j.match(-time.Second)
	first := j.expr
	if j.match(-time.Second); first == nil || j.expr != first {
		t.Error("the second turn has compiled the pattern again")
	}
	if j.match(-time.Second); len(j.results) != 1 || len(j.results[0]) != 10 || j.expr != nil {
		t.Errorf("after three turns the results are %v, and the pattern is %v", j.results, j.expr)
	}
}

// Between two refreshes, a group matches only the topics that have changed.
func TestPatternMatchesOnlyChangedTopics(t *testing.T) {
	l := newConsumerLab(t)
	l.settings.Consumer.SessionTimeout = time.Hour
	l.changeTopic("d", 1)
	l.ask(joining("x").matching("[b-z]"))
	l.changeTopic("c", 1)
	l.changeTopic("d", 0)
	l.changeTopic("other", 1)
	l.wait(patternInterval + time.Millisecond)
	var fx effects
	l.consumers().resolvePatterns(l.now, acl.Unrestricted, 1<<20, &fx)
	job := fx.Actions[0].(backgroundAction).work.(*patternJob)
	job.compute(t.Context(), l.c)
	l.same("matched topics", job.names, "[c other]")
	l.same("results", job.results, "[[b c]]")
}

// When a topic is created, a group also loses the topics that ACLs have closed since its last resolution.
func TestPatternFollowsChangedACLs(t *testing.T) {
	l := newConsumerLab(t)
	l.settings.Consumer.SessionTimeout = time.Hour
	l.ask(joining("x").matching("[b-z]"))
	l.expect(beating("x", 1), "2 [b0 b1]")
	l.changeTopic("other", 1)
	l.wait(patternInterval + time.Millisecond)
	denied := beating("x", 2)
	denied.Subject = acl.NewSnapshot(acl.Policy{}).Subject(protocol.Anonymous, "h")
	l.expect(denied, "2")
	l.expect(denied, "2 []")
}

// A member may have other rights than the one before it, with the same ACLs. New topics must not postpone the refresh that finds this.
func TestNewTopicsDoNotPostponeTheRefresh(t *testing.T) {
	l := newConsumerLab(t)
	l.settings.Consumer.SessionTimeout = time.Hour
	l.ask(joining("x").matching("[b-z]"))
	l.expect(beating("x", 1), "2 [b0 b1]")
	l.wait(l.broker.Consumer.RegexRefresh - patternInterval)
	l.changeTopic("other", 1)
	l.expect(beating("x", 2), "2")
	l.wait(patternInterval + time.Millisecond)
	denied := beating("x", 2)
	denied.Subject = acl.Subject{} // it has the version of acl.Unrestricted
	l.expect(denied, "2")
	l.expect(denied, "2 []")
}
