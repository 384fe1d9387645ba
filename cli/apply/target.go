package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// target is the cluster that a file is applied to.
type target struct {
	connect.Cluster
	timeout time.Duration // of one step
}

// withTarget connects to the cluster. A large file takes longer than --timeout, so each step has its own.
func withTarget(cmd *cobra.Command, c *connect.Flags, action func(target) error) error {
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		metadata, err := admin.Brokers(ctx, cl)
		if err != nil {
			return err
		}
		// The client keeps sending some requests to its bootstrap servers, also to one that is down.
		var live []string
		for _, b := range metadata.Brokers {
			live = append(live, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
		if len(live) == 0 {
			return errors.New("the cluster has no live broker yet; repeat the command")
		}
		if err := cl.UpdateSeedBrokers(live...); err != nil {
			return err
		}
		return action(target{cl, c.Timeout})
	})
}

func (t target) plan(ctx context.Context, file *declared.File) (*declared.Plan, error) {
	var cluster *declared.Cluster
	err := t.call(ctx, func(ctx context.Context) error {
		return connect.AwaitCoordinator(ctx, func() (err error) {
			cluster, err = declared.Read(ctx, t.Client.Client, file)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return declared.NewPlan(file, cluster), nil
}

// validate asks the brokers whether they would accept the steps.
func (t target) validate(ctx context.Context, steps []step) error {
	for i, s := range steps {
		if err := t.call(ctx, s.validate); err != nil {
			return err
		}
		progress.Report(ctx, progress.Step{What: "checking steps", Done: i + 1, Total: len(steps)})
	}
	return nil
}

// execute stops at the first error, because a later step may need an earlier one.
func (t target) execute(ctx context.Context, steps []step) error {
	for i, s := range steps {
		if err := t.call(ctx, s.execute); err != nil {
			return err
		}
		progress.Report(ctx, progress.Step{What: "taking steps", Done: i + 1, Total: len(steps)})
	}
	return nil
}

func (t target) call(ctx context.Context, action func(context.Context) error) error {
	if action == nil {
		return nil
	}
	ctx, cancel := progress.WithTimeout(ctx, t.timeout)
	defer cancel()
	err := action(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("a broker has not responded in time (%w); see gracchus doctor, or raise --timeout", err)
	}
	return err
}

// confirm compares the cluster with the file again. Brokers need a moment to show a change.
func (t target) confirm(ctx context.Context, file *declared.File, notes io.Writer, eraseProgress func()) error {
	for deadline := time.Now().Add(connect.CreationWait); ; {
		isLast := time.Now().After(deadline)
		plan, err := t.plan(ctx, file)
		eraseProgress()
		switch {
		case err == nil && !plan.Differs():
			return nil
		case !isLast && async.Sleep(ctx, 50*time.Millisecond) == nil:
		case err != nil:
			return fmt.Errorf("the changes are made, but the cluster cannot be compared again: %w", err)
		default:
			fmt.Fprint(notes, format(plan))
			return listErrors(notes, append(plan.Refusals, errors.New("these differences are left; somebody else may have changed the cluster, so repeat the command"))...)
		}
	}
}
