package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineQueues looks at the share groups of the brokers that respond. silent is the number of the others.
func (r *Report) examineQueues(ctx context.Context, cl *client.Client, reached []int32, silent int) {
	const patience = limit / 2
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	listed, err := admin.ListGroupsAt(asking, cl.Client, reached)
	if err == nil && silent > 0 {
		err = fmt.Errorf("%s not reachable", text.CountAs(silent, "broker is", "brokers are"))
	}
	if err != nil {
		r.skip("some groups that may be queues", err)
	}
	asking, cancel = context.WithTimeout(ctx, patience) // a silent broker may have used the time up
	defer cancel()
	shareGroups, failed := admin.DescribeQueues(asking, cl.Client, listed)
	for _, g := range failed {
		r.skip("queue "+g.Name, g.Err)
	}
	queues := admin.Queues(ctx, cl.Client, shareGroups, patience)
	admin.AddRetention(ctx, cl.Client, queues, patience)
	admin.AddLetterSafety(ctx, cl.Client, queues, patience)
	r.addQueues(queues)
}

func (r *Report) addQueues(queues []diagnose.Queue) {
	if len(queues) == 0 {
		return
	}
	good := fmt.Sprintf("Nothing holds up %s.", text.Count(len(queues), "queue"))
	for _, q := range queues {
		gaps := q.Gaps
		if q.Err != nil {
			gaps = slices.Insert(gaps, 0, diagnose.Gap{What: "the partitions", Err: q.Err})
		}
		for _, gap := range gaps {
			r.skip(gap.What+" of queue "+q.Name, gap.Err)
			good = ""
		}
	}
	r.add(diagnose.Queues(queues), good)
}
