package checkup

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkQueues is the health check of the queues on the brokers that respond.
func (e *examination) checkQueues(ctx context.Context) (o outcome) {
	listed, err := e.listGroups(ctx)
	o.skip("some groups that may be queues or streams groups", err)
	describing, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	shareGroups, failed := admin.DescribeQueues(describing, e.Client, listed)
	for _, g := range failed {
		o.skip("queue "+g.Name, g.Err)
	}
	queues := admin.Queues(ctx, e.Client, shareGroups, e.Patience)
	admin.AddRetention(ctx, e.Client, queues, e.Patience)
	admin.AddLetterSafety(ctx, e.Client, queues, e.Patience)
	o.add(diagnose.Queues(queues))
	unknownBefore := len(o.unknownFacts)
	e.addPositions(ctx, &o, admin.QueuesBeyondEnd(queues))
	for _, q := range queues {
		o.skip("the partitions of queue "+q.Name, q.Err)
		for _, fact := range q.UnknownFacts {
			o.skip(fact.What+" of queue "+q.Name, fact.Err)
		}
	}
	fullyChecked := len(o.unknownFacts) == unknownBefore // the earlier ones are about groups that could not be listed or described
	if len(queues) > 0 && fullyChecked && len(o.problems) == 0 && !e.hasOpenDamage {
		o.say("Nothing holds up %s.", text.Count(len(queues), "queue"))
	}
	return o
}

// listGroups returns the groups of all types. The error says why some may be missing. Only the first call asks the brokers.
func (e *examination) listGroups(ctx context.Context) ([]admin.Group, error) {
	e.listing.Take()
	defer e.listing.Release()
	if !e.hasList {
		e.listed, e.listErr = e.askForGroups(ctx)
		e.hasList = true
	}
	return e.listed, e.listErr
}

// askForGroups asks the brokers that an earlier check has reached. Any other broker makes the list incomplete, which is an error.
func (e *examination) askForGroups(ctx context.Context) ([]admin.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	listed, err := admin.ListGroupsAt(ctx, e.Client, e.reached)
	silent := len(e.unreached())
	if err == nil && silent > 0 {
		err = fmt.Errorf("%s not reachable", text.CountAs(silent, "broker is", "brokers are"))
	}
	return listed, err
}
