package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
)

// examineQueues looks at the share groups.
func (r *Report) examineQueues(ctx context.Context, cl *client.Client) {
	const patience = limit / 2
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	listed, err := admin.ListGroups(asking, cl.Client)
	if err != nil {
		r.skip("some groups that may be queues", err)
	}
	var names []string
	for _, g := range listed {
		if g.Type == admin.ShareGroup {
			names = append(names, g.Name)
		}
	}
	asking, cancel = context.WithTimeout(ctx, patience) // a silent broker may have used the time up
	defer cancel()
	described := admin.DescribeGroups(asking, cl.Client, names...)
	var shareGroups []admin.Group
	for _, name := range names {
		switch g := described[name]; {
		case errors.Is(g.Err, kerr.GroupIDNotFound): // it was deleted meanwhile
		case g.Err != nil:
			r.skip("queue "+name, g.Err)
		case g.Type == admin.ShareGroup:
			shareGroups = append(shareGroups, g)
		}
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
	good := fmt.Sprintf("Nothing holds up %s.", count(len(queues), "queue", "queues"))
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
