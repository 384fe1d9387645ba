package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// job is the state of a Kubernetes Job that runs before or after an upgrade.
type job struct {
	api          *kubeapi.Client
	name         string         // the name of the brokers' StatefulSet
	self         kubeapi.Pod    // the Job's own pod, whose annotations have the chart's new values
	dirs         podconfig.Dirs // the volumes of the pod
	spec         podconfig.Spec // what all brokers have in common, as the Helm chart has written it
	throttle     string         // the flag --throttle
	startTimeout time.Duration
	run          runner // runs another gracchus command in a subprocess
	runQuietly   runner // discards the command's messages; for attempts that are expected to fail at times
	out          io.Writer
}

// jobCommand adds the common flags to a command, and lets it run action as a Job. The command's first argument is the name of the
// StatefulSet, and action gets the others.
func jobCommand(cmd *cobra.Command, action func(ctx context.Context, j job, args []string) error) *cobra.Command {
	j := job{dirs: podconfig.InPod}
	cmd.Flags().StringVar(&j.throttle, "throttle", "50MB", "how many `bytes` a second each broker may replicate, or off")
	cmd.Flags().DurationVar(&j.startTimeout, "start-timeout", 10*time.Minute, "how long a pod may be without a running broker")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		ctx, stop := cmdline.Interruptible(cmd)
		defer stop()
		var log strings.Builder
		j.name = args[0]
		j.out = io.MultiWriter(cmd.OutOrStdout(), &log)
		j.run = subprocess(j.out)
		j.runQuietly = subprocess(io.Discard)
		if j.api, err = kubeapi.InPod(kubeapi.AccountDir); err != nil {
			return err
		}
		j.self, err = retryForAMinute(ctx, func() (kubeapi.Pod, error) { return j.api.Pod(ctx, os.Getenv("POD_NAME")) })
		if err != nil {
			return fmt.Errorf("the Job needs the API server, and a network policy must allow that: %w", err)
		}
		j.spec, err = podconfig.ReadSpec(j.dirs.Spec())
		if err == nil {
			err = action(ctx, j, args[1:])
		}
		// If the pod has a sidecar, it would keep running. endBesideSidecar then ends the Job through Kubernetes' API. That deletes
		// the pod with its log, so the log is saved in an annotation of the Job.
		endErr := j.endBesideSidecar(ctx, log.String(), err)
		return errors.Join(err, endErr)
	}
	return cmd
}

// retryForAMinute repeats a failed request for up to a minute. A network policy or a sidecar may need time to let a new pod through.
func retryForAMinute[T any](ctx context.Context, request func() (T, error)) (T, error) {
	began := time.Now()
	for {
		result, err := request()
		if err == nil || time.Since(began) > time.Minute {
			return result, err
		}
		if interrupted := async.Sleep(ctx, 2*time.Second); interrupted != nil {
			return result, err
		}
	}
}

// writeClient writes the file client.properties for the Job's commands, with the credentials of the first broker.
func (j job) writeClient() error {
	_, err := podconfig.Pod{Spec: j.spec, Dirs: j.dirs, Name: j.name + "-0"}.WriteClient()
	return err
}

// describeCluster returns the output of "gracchus cluster --json".
func (j job) describeCluster(ctx context.Context) (string, error) {
	const noInput = ""
	return retryForAMinute(ctx, func() (string, error) { return j.runQuietly(ctx, noInput, "cluster", "--json") })
}
