package kubernetes

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

// job has what the Jobs before and after an upgrade work with.
type job struct {
	api      *kubeapi.Client
	name     string // of the brokers' StatefulSet
	spec     podconfig.Spec
	throttle string
	run      runner
	out      io.Writer
}

// jobCommand completes a command whose first argument is the StatefulSet.
func jobCommand(cmd *cobra.Command, action func(ctx context.Context, j job, args []string) error) *cobra.Command {
	throttle := cmd.Flags().String("throttle", "50MB", "how many `bytes` a second each broker may copy, or off")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		j := job{name: args[0], throttle: *throttle, run: subprocess(cmd.OutOrStdout()), out: cmd.OutOrStdout()}
		if j.api, err = kubeapi.InPod(kubeapi.AccountDir); err != nil {
			return err
		}
		if j.spec, err = podconfig.ReadSpec(podconfig.InPod.Spec()); err != nil {
			return err
		}
		if err := podconfig.WriteClient(j.spec, podconfig.InPod); err != nil {
			return err
		}
		ctx, stop := cmdline.Interruptible(cmd)
		defer stop()
		return action(ctx, j, args[1:])
	}
	return cmd
}
