package kubernetes

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const rollInterval = time.Second

// rollCommand replaces Kubernetes' rolling update, which cannot ask a pod whether it may stop.
func rollCommand() *cobra.Command {
	return jobCommand(&cobra.Command{
		Use:   "roll STATEFULSET",
		Short: "After an upgrade, restart each outdated broker when it is safe to stop",
		Args:  cmdline.Exactly(1, "a StatefulSet"),
	}, func(ctx context.Context, j job, _ []string) error { return j.roll(ctx) })
}

// roll returns when all pods are current and ready. It keeps no state, so another Job can continue at any time.
func (j job) roll(ctx context.Context) error {
	var said string
	for {
		set, next, err := j.takeStep(ctx)
		switch {
		case kubeapi.HasCode(err, http.StatusUnauthorized), kubeapi.HasCode(err, http.StatusForbidden):
			return err
		case err != nil:
			next.reason = "Waiting: " + err.Error()
		case next.action == done:
			fmt.Fprintln(j.out, next.reason)
			return j.finishScaleDown(ctx, set)
		}
		if next.reason != said {
			said = next.reason
			fmt.Fprintln(j.out, output.Printable(said))
		}
		if err := async.Sleep(ctx, rollInterval); err != nil {
			return fmt.Errorf("the restart of the brokers was interrupted; the next helm upgrade continues it: %w", err)
		}
	}
}

// takeStep reads the state of the pods, and carries out the next step.
func (j job) takeStep(ctx context.Context) (set kubeapi.StatefulSet, next step, err error) {
	if set, err = j.api.StatefulSet(ctx, j.name); err != nil {
		return set, next, err
	}
	pods, err := j.api.Pods(ctx, set)
	if err != nil {
		return set, next, err
	}
	next = nextStep(set, pods, func(pod kubeapi.Pod) health { return askBroker(ctx, pod) })
	switch next.action {
	case evict:
		err = j.api.Evict(ctx, next.pod)
	case remove:
		err = j.api.Delete(ctx, next.pod)
	}
	return set, next, err
}
