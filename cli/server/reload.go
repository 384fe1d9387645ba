package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/control"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
)

// ReloadCommand returns the command "reload".
func ReloadCommand() *cobra.Command {
	var flags cmdline.Settings
	reload := &cobra.Command{
		Use:                   "reload [server.properties] [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Make the running broker use renewed certificates",
		Long: `Makes the running broker read the files of its key stores and trust stores
again. New connections get the new certificates, and existing connections stay.
If a file is missing or cannot be used, or a new certificate is not valid now,
the old certificates stay in use, and the exit code is 1.

Give the same server.properties and the same --override as to "gracchus start",
and run it on the same machine, as the same user or as root. All other
properties change with "gracchus config", or at the next start.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, _, err := flags.Load(cmdline.FileArgument(args, 0))
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), time.Minute)
			defer cancel()
			renewals, err := control.RenewCertificates(ctx, settings)
			if err != nil {
				return err
			}
			return showRenewals(cmd, renewals)
		},
	}
	flags.Add(reload)
	return reload
}

// showRenewals prints what the listeners have done, and returns the problems.
func showRenewals(cmd *cobra.Command, renewals []control.Renewal) error {
	out := cmd.OutOrStdout()
	if len(renewals) == 0 {
		fmt.Fprintln(out, "no listener uses TLS, so there are no certificates to renew")
	}
	var problems []error
	for _, r := range renewals {
		switch {
		case r.Problem != "":
			problems = append(problems, fmt.Errorf("listener %s keeps its old certificates: %s", r.Listener, r.Problem))
		case r.Changed:
			fmt.Fprintf(out, "listener %s uses new certificates\n", r.Listener)
		default:
			fmt.Fprintf(out, "listener %s: the files have not changed\n", r.Listener)
		}
		for _, w := range r.Warnings {
			fmt.Fprintf(out, "listener %s: %s\n", r.Listener, w)
		}
	}
	return errors.Join(problems...)
}
