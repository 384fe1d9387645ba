package offsetreset

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// CheckIdle returns an error if a group has members, because its offsets cannot be reset then.
func CheckIdle(g admin.Group) error {
	switch {
	case len(g.Members) == 0:
		return nil
	case g.IsQueue():
		return fmt.Errorf("queue %s has %s: stop them first", g.Name, text.Count(len(g.Members), "worker"))
	}
	return fmt.Errorf("group %s has %s: stop them first, because they would commit their own offsets",
		g.Name, text.Count(len(g.Members), "member"))
}

// UnreadableTopic returns one of the topics that the user is not allowed to read, or "" if it knows of none. Callers check this
// before a reset. Otherwise the coordinator would commit the offsets of only the readable topics, and leave the group half reset.
func UnreadableTopic(ctx context.Context, client *kadm.Client, topics []string) string {
	if len(topics) == 0 {
		return ""
	}
	listed, _ := client.ListTopics(kadm.WithAuthorizedOps(ctx), topics...) // the reset itself reports a failure
	for _, t := range listed.Sorted() {
		isKnown := t.Err == nil && len(t.AuthorizedOperations) > 0 // old brokers name no operations
		if isKnown && !slices.Contains(t.AuthorizedOperations, kadm.OpRead) {
			return t.Topic
		}
	}
	return ""
}

// StateWarning warns that a reset of offsets does not reset the state of a streams group. It is "" for a group without
// internal topics.
func StateWarning(g admin.Group) string {
	topics := g.InternalTopics()
	if len(topics) == 0 {
		return ""
	}
	return fmt.Sprintf("streams group %s keeps its state, so records that it reads again count twice. "+
		"To start afresh, also delete the local state of its instances, and its internal topics: %s", g.Name, text.List(topics, 10))
}

// Warnings warns if a reset will not do what the user probably expects: the target time is in the future, a shift has no offset to start
// from, or the target offset is outside some logs. plan has the new offset of each partition.
func Warnings(target Target, plan []Offset, now time.Time) (warnings []string) {
	if target.At != nil && timetext.IsFuture(*target.At, now) {
		warnings = append(warnings, fmt.Sprintf("%s is in the future (a time without a zone is in UTC), "+
			"so the group skips all records before it",
			target.At.UTC().Format(time.RFC3339)))
	}
	if n := countWithoutOffset(target, plan); n > 0 {
		warnings = append(warnings, fmt.Sprintf("the group has no offset in %s, so the new one is counted from the end there; "+
			"to leave a partition out, name the others, as in --topic orders:0,2", text.Count(n, "partition")))
	}
	outside := 0 // the partitions whose log lacks the target offset, so that the plan has another one
	for _, p := range plan {
		if target.Offset != nil && p.NewOffset != *target.Offset {
			outside++
		}
	}
	if outside > 0 {
		warnings = append(warnings, fmt.Sprintf("offset %d is outside the log of %s, so the new offset is the start or the end there",
			*target.Offset, text.Count(outside, "partition")))
	}
	return warnings
}

// countWithoutOffset returns in how many partitions a shift starts at the end of the log, for lack of an offset.
func countWithoutOffset(target Target, plan []Offset) (n int) {
	for _, p := range plan {
		if target.Shift != nil && p.Offset == nil {
			n++
		}
	}
	return n
}
