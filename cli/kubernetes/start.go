package kubernetes

import (
	"context"
	"io"
	"log/slog"
	"sync"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/server"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// startCommand returns the command that a pod of the Helm chart runs. It writes the broker's settings, stores the SCRAM users,
// and runs the broker in this process. Meanwhile a goroutine applies changes of the pod's Kubernetes Secrets.
func startCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "start",
		Short: "Write the pod's settings, run its broker, and follow changes of the Secrets",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			pod, err := thisPod()
			if err != nil {
				return err
			}
			secrets, err := pod.Write() // writes the settings, and returns the content of the Secrets
			if err != nil {
				return err
			}
			logger := newLogger(cmd.ErrOrStderr(), pod.Spec.LogFormat)
			if pod.Spec.Maintenance {
				logger.Info("the broker does not run, because the chart has maintenance=true")
				<-cmdline.StopOnSignal(cmd.Context()).Done()
				return nil
			}

			users := &secretUsers{pod: pod, logger: logger}
			if pod.Spec.SCRAM {
				// Copy the Secret's users to ZooKeeper before the broker starts. Otherwise a user who was removed from the Secret
				// could still authenticate to the broker.
				err := users.start(cmd.Context(), secrets.Users)
				if err != nil && pod.Spec.LogFormat == "json" {
					// Each line of the output must be JSON. A returned error would be printed as plain text, so log it instead.
					logger.Error(text.OneLine(err))
					return &exit.Error{Code: exit.Failed}
				}
				if err != nil {
					return err
				}
			}

			runQuietly := subprocess(io.Discard)
			watcher := &secretWatcher{pod: pod, certificate: secrets.Certificate, users: users, run: runQuietly, logger: logger}
			ctx, stop := context.WithCancel(cmd.Context())
			var watching sync.WaitGroup
			defer watching.Wait()
			defer stop()
			if pod.Spec.TLS || pod.Spec.SCRAM {
				watching.Go(func() { watcher.watch(ctx) })
			}

			// Run "gracchus start" in this process. It must not print its error, because that is returned from this command, too.
			start := server.PodStartCommand(watcher.refused)
			start.SilenceErrors = true
			start.SilenceUsage = true
			start.SetArgs([]string{pod.Dirs.ServerProperties(), "--log-format", pod.Spec.LogFormat})
			return start.ExecuteContext(cmd.Context())
		},
	}
}

func newLogger(out io.Writer, format string) *slog.Logger {
	if format == "json" {
		return slog.New(slog.NewJSONHandler(out, nil))
	}
	return slog.New(slog.NewTextHandler(out, nil))
}
