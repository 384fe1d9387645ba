package apply

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// target is the cluster to which a file is applied.
type target struct {
	connect.Cluster
	timeout time.Duration // limits each request, and each wait for the brokers
	brokers []int32       // the brokers that were alive when the command started
	// unreachable has those of them that have not responded to this command, as behind a firewall. The command does not ask them
	// whether they show a change.
	unreachable []int32
}

// withTarget connects to the cluster and runs action. Applying a large file takes longer than --timeout, so the limit
// applies to each request and not to the whole action.
func withTarget(cmd *cobra.Command, c *connect.Flags, action func(target) error) error {
	// c.Do adds advice for the user to the error of its callback. The action's error already has such advice from [target.call],
	// so the callback stores it in result instead of returning it.
	var result error
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		metadata, err := admin.Brokers(ctx, cl)
		if err != nil {
			return err
		}
		if len(metadata.Brokers) == 0 {
			return errors.New("the cluster has no live broker yet; repeat the command")
		}
		result = action(target{Cluster: cl, timeout: c.Timeout, brokers: admin.BrokerIDs(metadata)})
		return nil
	})
	if err != nil {
		return err
	}
	return exit.Classify(result)
}

func (t target) plan(ctx context.Context, file *declared.File) (*declared.Plan, error) {
	var cluster *declared.Cluster
	err := t.call(ctx, func(ctx context.Context) error {
		return admin.AwaitCoordinator(ctx, func() (err error) {
			cluster, err = declared.Read(ctx, t.Client.Client, file)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return declared.NewPlan(file, cluster), nil
}

// settledPlan is like the method plan, but plans again while the brokers show different ACLs. A plan that was read from a lagging
// broker would expect ACLs that the other brokers will never show. After a few seconds, settledPlan accepts a plan with which at
// least half of the responding brokers agree. After twice as long it accepts any plan.
func (t target) settledPlan(ctx context.Context, file *declared.File) (*declared.Plan, error) {
	startedAt := time.Now()
	propagationTime := min(admin.CreationWait, t.timeout) // how long the brokers may take to learn of a change
	for {
		plan, err := t.plan(ctx, file)
		if err != nil {
			return nil, err
		}
		// No change has been applied yet, so the plan has at most one check: that each broker has the ACLs on which the plan is based.
		differing := 0
		responding := len(t.brokers)
		for _, check := range plan.Expected().Checks() {
			// Ask returns an error for each broker that fails the check. e.Lacks names what differs, or is "" if the request failed.
			unconfirmed := check.Ask(ctx, t.Client.Client, t.brokers)
			differing += len(lists.Filter(unconfirmed, func(e *admin.UnconfirmedError) bool { return e.Lacks != "" }))
			responding -= len(lists.Filter(unconfirmed, (*admin.UnconfirmedError).IsSilent))
		}
		maxWait := 2 * propagationTime
		if atLeastHalfAgree := 2*differing <= responding; atLeastHalfAgree {
			maxWait = propagationTime
		}
		if differing == 0 || time.Since(startedAt) > maxWait {
			return plan, nil
		}
		if err := async.Sleep(ctx, comparePause); err != nil {
			return nil, err
		}
	}
}

const comparePause = 50 * time.Millisecond

// call runs an action within --timeout, and explains its error.
func (t target) call(ctx context.Context, action request) error {
	limited, cancel := progress.WithTimeout(ctx, t.timeout)
	defer cancel()
	err := action(limited)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return err // the whole command was cancelled, which needs no explanation
	}
	isLate := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.RequestTimedOut)
	if isLate || errors.As(err, new(net.Error)) {
		if silent := t.silentBroker(ctx); silent != nil {
			return &dialer.ConnectError{Err: err, Text: silent.Error() + "; see gracchus doctor"}
		}
	}
	if isLate {
		err = fmt.Errorf("a request has taken too long (%w); see gracchus doctor, or raise --timeout", err)
	}
	return t.Explain(err)
}

// silentBroker returns the error of a broker that does not respond even to the simplest request, or nil.
func (t target) silentBroker(ctx context.Context) error {
	ping := func(ctx context.Context, broker kmsg.Requestor) (whatItLacks string, err error) {
		_, err = admin.Versions(ctx, broker)
		return "", err
	}
	// Ask runs a check on all brokers, and returns the errors of those that fail it. Here only a failed request fails the check.
	check := admin.BrokerCheck{Lacks: ping}
	silent := check.Ask(ctx, t.Client.Client, t.brokers)
	if len(silent) == 0 {
		return nil
	}
	return silent[0]
}

// await waits until every live broker passes the checks, apart from the unreachable ones. The time limit applies to each check.
func (t target) await(ctx context.Context, checks []admin.BrokerCheck, limit time.Duration) error {
	for i, check := range checks {
		progress.Report(ctx, progress.Step{What: "waiting until every broker shows the changes", Done: i, Total: len(checks)})
		limited, cancel := context.WithTimeout(ctx, limit)
		err := check.Await(limited, t.Client.Client, t.brokers, t.unreachable)
		cancel()
		unconfirmed, ok := errors.AsType[*admin.UnconfirmedError](err)
		if ok && unconfirmed.IsSilent() { // the broker has not responded, so report a failed connection
			return &dialer.ConnectError{Err: err, Text: err.Error()}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
