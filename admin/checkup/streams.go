package checkup

import (
	"context"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkStreams finds the streams groups that are not ready: their topics do not fit their topology, so their members get no tasks.
// The list of groups already has each group's state, so only the unready groups are described in detail.
func (e *examination) checkStreams(ctx context.Context) (o outcome) {
	listed, listErr := e.listGroups(ctx) // checkQueues reports this error
	running := lists.Filter(admin.OfType(listed, admin.StreamsGroup), func(g admin.Group) bool { return g.State != "Empty" })
	unready := lists.Filter(running, func(g admin.Group) bool { return g.State == admin.NotReady })
	ctx, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	described := admin.DescribeGroups(ctx, e.Client, admin.Names(unready)...)
	for _, name := range admin.Names(unready) {
		g := described[name]
		if g.Err != nil && !g.Missing() { // a group that was deleted meanwhile is no problem
			o.problems = append(o.problems, diagnose.StreamsNotReady(name, &diagnose.Streams{Err: g.Err}))
		} else if g.State == admin.NotReady { // it may have become ready since the list
			o.add(g.StreamsProblems())
		}
	}
	if len(running) > 0 && len(unready) == 0 && listErr == nil {
		o.say("%s all the topics that %s.", text.CountAs(len(running), "running streams group has", "running streams groups have"),
			text.Plural(len(running), "it needs", "they need"))
	}
	return o
}
