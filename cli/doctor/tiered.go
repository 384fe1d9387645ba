package doctor

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// examineTiering looks at tiered storage. It says nothing about a cluster that does not use it.
func (r *Report) examineTiering(ctx context.Context, q admin.TopicQuery) {
	f := admin.CheckTiering(ctx, q)
	for _, gap := range f.Gaps {
		r.skip(gap.What, gap.Err)
	}
	good := ""
	if sum := diagnose.SumTiers(f.Topics...); len(f.Topics) > 0 && sum.Uncounted == 0 {
		good = fmt.Sprintf("%s %s on the leaders' disks and %s in the remote store, with %s left to copy.", text.CountAs(len(f.Topics), "tiered topic has", "tiered topics have"),
			text.Bytes(sum.Local, text.ThreeDigits), text.Bytes(sum.Remote, text.ThreeDigits), text.Bytes(sum.Behind, text.ThreeDigits))
	}
	r.add(f.Problems, good)
}
