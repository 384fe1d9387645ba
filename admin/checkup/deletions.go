package checkup

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

func (e *examination) checkDeletions(ctx context.Context) (o outcome) {
	const what = "deletions of topics that wait for brokers"
	if slices.Contains(e.unreached(), e.Metadata.ControllerID) {
		o.skip(what, errUnreached)
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, e.Patience)
	defer cancel()
	deletions, err := admin.Deletions(ctx, e.Client, e.Metadata.ControllerID)
	o.skip(what, err)
	o.add(diagnose.Deletions(deletions))
	return o
}
