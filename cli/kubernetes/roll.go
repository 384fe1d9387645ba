package kubernetes

import (
	"context"
	"errors"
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

// rollCommand returns the command of the Kubernetes Job that restarts the brokers one by one. It replaces Kubernetes' rolling
// update, which cannot ask a broker whether it is safe to stop.
func rollCommand() *cobra.Command {
	return jobCommand(&cobra.Command{
		Use:   "roll STATEFULSET",
		Short: "After an upgrade, restart each outdated broker when it is safe to stop",
		Args:  cmdline.Exactly(1, "a StatefulSet"),
	}, func(ctx context.Context, j job, _ []string) error {
		set, err := j.follow(ctx, nextStep)
		if err != nil {
			return err
		}
		// If the upgrade has also removed brokers, finishScaleDown moves their last replicas away.
		if err := j.writeClient(); err != nil {
			return err
		}
		return j.finishScaleDown(ctx, set)
	})
}

// follow carries out the steps that decide chooses, until decide says done. It stores no state, so another Job can continue at any
// time.
//
// It gives up if a pod does not start. The operator then needs to correct the Helm values, and Argo CD does not apply new values
// while a Job still runs.
func (j job) follow(ctx context.Context, decide plan) (kubeapi.StatefulSet, error) {
	var lastPrinted string
	timer := startTimer{}
	for {
		set, next, err := j.takeStep(ctx, decide, timer)
		switch {
		case kubeapi.HasCode(err, http.StatusUnauthorized), kubeapi.HasCode(err, http.StatusForbidden):
			return set, err
		case err != nil: // unlike missing rights, other errors may be temporary
			next.reason = "Waiting: " + err.Error()
		case next.action == giveUp:
			return set, errors.New(next.reason)
		case next.action == done:
			fmt.Fprintln(j.out, next.reason)
			return set, nil
		}
		if next.reason != lastPrinted {
			lastPrinted = next.reason
			fmt.Fprintln(j.out, output.Printable(next.reason))
		}
		if err := async.Sleep(ctx, rollInterval); err != nil {
			return set, fmt.Errorf("the Job was interrupted; the next upgrade continues its work: %w", err)
		}
	}
}

// takeStep reads the state of the pods, and carries out the next step.
func (j job) takeStep(ctx context.Context, decide plan, timer startTimer) (set kubeapi.StatefulSet, next step, err error) {
	if set, err = j.api.StatefulSet(ctx, j.name); err != nil {
		return set, next, err
	}
	pods, err := j.api.Pods(ctx, set.Spec.Selector.MatchLabels)
	if err != nil {
		return set, next, err
	}
	next = decide(set, pods, func(pod kubeapi.Pod) health { return askBroker(ctx, pod) })
	late := timer.overdue(set, pods, time.Now(), j.startTimeout) // describes a pod that has not started in time, or is ""
	switch next.action {
	case wait:
		if late != "" {
			next = step{action: giveUp, reason: late}
		}
	case evict: // respects the pod disruption budget
		err = j.api.Evict(ctx, next.pod)
	case remove: // ignores that budget
		err = j.api.Delete(ctx, next.pod)
	}
	return set, next, err
}
