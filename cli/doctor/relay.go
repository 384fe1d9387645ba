package doctor

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineRelays asks the leaders of relay topics for their reports.
func (r *Report) examineRelays(ctx context.Context, q admin.TopicQuery) {
	topics, err := admin.Relays(ctx, q)
	if err != nil {
		r.skip("some topics that may be relay topics", err)
	}
	if len(topics) == 0 {
		return
	}
	var pending int64
	var unknown int
	for _, t := range topics {
		total, uncounted := t.Total()
		pending, unknown = pending+total.Pending(), unknown+uncounted
	}
	good := ""
	if unknown == 0 {
		good = fmt.Sprintf("Nothing holds up %s, with %s.", text.Count(len(topics), "relay topic"), text.Count(int(pending), "pending record"))
	}
	r.add(diagnose.Relays(topics), good)
}
