package apply

import (
	"context"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// unreachablePause is the time that an unreachable broker gets to learn of a step. Before a step, each broker must show the earlier
// steps. But a firewall may let this host reach only some brokers. A broker that is alive for the cluster, and does not respond before
// the first change, is "unreachable". It gets a pause in place of the check.
//
// A broker that falls silent later is different: something has gone wrong, so it stops the run.

const unreachablePause = 2 * time.Second

// findUnreachable returns those of the brokers that do not respond. It waits as long as the client does for a first response, because
// a slow broker may also be late with changes, and so must be checked.
func (t target) findUnreachable(ctx context.Context, brokers []int32) (unreachable []int32) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	_, errs := admin.AskAll(brokers, func(id int32) (any, error) { return admin.Versions(ctx, t.Broker(int(id))) })
	for i, id := range brokers {
		if failure := (admin.UnconfirmedError{Err: errs[i]}); failure.IsSilent() {
			unreachable = append(unreachable, id)
		}
	}
	return unreachable
}

func (r *run) warnOfUnreachable() {
	if len(r.unreachable) > 0 {
		output.Warn(r.notes, fmt.Sprintf("%s cannot be reached from here, so the command cannot check that the changes arrive there; "+
			"it pauses for %v before each step that needs earlier ones", diagnose.BrokerNames(r.unreachable), unreachablePause))
	}
}

// pauseForUnreachable gives the unreachable brokers time for the earlier steps. Those that respond by then are checked from now on.
func (r *run) pauseForUnreachable(ctx context.Context) error {
	if len(r.unreachable) == 0 {
		return nil
	}
	if err := async.Sleep(ctx, unreachablePause); err != nil {
		return err
	}
	r.unreachable = r.findUnreachable(ctx, r.unreachable)
	return nil
}
