package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// verifyResult checks the result of a run.
//
// It first waits a few seconds until all brokers pass lastStepChecks, and so show the changes of the last step. If a broker lags,
// that alone only causes a warning, because no further step depends on it. Then verifyResult makes a new plan from the file, which
// must find no differences. Brokers may still be catching up, so it repeats that comparison for a few more seconds.
func (r *run) verifyResult(ctx context.Context, file *declared.File, lastStepChecks []admin.BrokerCheck) error {
	wait := min(admin.CreationWait, r.timeout)
	lagErr := r.await(ctx, lastStepChecks, wait)
	deadline := time.Now().Add(wait)
	for {
		isLastAttempt := time.Now().After(deadline)
		plan, err := r.target.plan(ctx, file)
		switch {
		case err != nil:
			retryIsUseless := admin.IsDenial(err) || ctx.Err() != nil // the user lacks a right, or the command is ending
			if isLastAttempt || retryIsUseless {
				return fmt.Errorf("the changes are made, but the cluster cannot be compared again: %w", err)
			}
		case !plan.Differs():
			if lagErr != nil {
				output.Warn(r.notes, "the changes are stored, but "+lagErr.Error())
			}
			return nil
		case isLastAttempt || len(r.createdByOthers(plan)) > 0: // waiting does not mend a topic that somebody else has created
			fmt.Fprint(r.notes, format(plan))
			reasons := append(plan.Refusals, r.explainDifferences(plan, lagErr))
			return listErrors(r.notes, reasons...)
		}
		if err := async.Sleep(ctx, comparePause); err != nil {
			return err
		}
	}
}

// createdByOthers returns those topics of r.raced that may still differ from the file. r.raced has the topics that this run wanted
// to create, but that somebody else has created first. remaining has the differences after the run.
//
// remaining.Refusals are differences that no change can remove. They do not say which topic they are about. If there are any,
// the result is therefore all of r.raced.
func (r *run) createdByOthers(remaining *declared.Plan) []string {
	return lists.Filter(lists.Distinct(r.raced), func(name string) bool {
		stillDiffers := slices.ContainsFunc(remaining.Topics, func(t declared.TopicChange) bool { return t.Name == name })
		return stillDiffers || len(remaining.Refusals) > 0
	})
}

// explainDifferences says why the cluster still differs from the file.
func (r *run) explainDifferences(remaining *declared.Plan, lagErr error) error {
	raced := r.createdByOthers(remaining)
	switch {
	case len(raced) > 0:
		return fmt.Errorf("these differences are left, because an application or another run has created %s first; repeat the command",
			text.List(raced, maxNames))
	case lagErr != nil:
		return fmt.Errorf("these differences are left, because %w; see gracchus doctor, and repeat the command", lagErr)
	}
	return errors.New("every broker has shown the changes, but these differences are left; " +
		"somebody else may have changed the cluster, so repeat the command")
}
