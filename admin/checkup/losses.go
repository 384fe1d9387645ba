package checkup

import (
	"context"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// checkLosses asks for the reports about lost records that no operator has acknowledged.
func (e *examination) checkLosses(ctx context.Context) (o outcome) {
	reports := admin.LossReports{Client: e.Client, Brokers: e.reached, Patience: e.Patience}
	list, err := reports.Ask(ctx, replicastatus.LossQuery{Diagnose: true})
	o.skip("reports of lost records", err)
	o.add(list.Problems)
	return o
}

// checkGroupOffsets finds the groups whose offset is beyond the end of a log, or which retention overtakes. checkQueues does that for queues.
func (e *examination) checkGroupOffsets(ctx context.Context) (o outcome) {
	listed, _ := e.listGroups(ctx) // checkQueues reports this error
	groups, _ := admin.SplitGroups(listed)
	slices.SortFunc(groups, func(a, b admin.Group) int { return strings.Compare(a.Name, b.Name) })
	found := admin.CheckGroupOffsets(ctx, e.topicQuery(), groups)
	o.unknownFacts = found.UnknownFacts
	o.add(found.Losses)
	e.addPositions(ctx, &o, found.BeyondEnd)
	return o
}

// addPositions adds the problems of groups whose offset (position) is beyond the end of a log. In a mirror's copy, that is no problem.
func (e *examination) addPositions(ctx context.Context, o *outcome, beyond []diagnose.Position) {
	beyond, err := admin.WithoutCopies(ctx, e.topicQuery(), admin.WithoutLastGaps(ctx, e.Client, beyond))
	o.skip("offsets beyond the end of topics that may be copies of a mirror", err)
	o.add(diagnose.PositionsBeyondEnd(beyond))
}
