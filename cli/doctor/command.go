package doctor

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
)

// Command returns the command "doctor".
func Command() *cobra.Command {
	var flags cmdline.Settings
	cmd := &cobra.Command{
		Use: "doctor [server.properties] [--bootstrap-server HOST:PORT] [--command-config FILE] [--json] " +
			"[--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Find out why clients hang, and what else is wrong with a cluster",
		Long: `Finds out why clients hang, and what else is wrong with a cluster. For each
problem it says what to do. It changes nothing, and works with every Kafka
cluster.

It connects like a client, from the machine where you run it: first to the
bootstrap server, then to each broker at the address that the cluster gives its
clients (advertised.listeners). It also looks at replicas, relay topics, tiered
storage, disks and certificates. Run it where your client hangs.

Gracchus brokers also tell it of groups whose lag grows, slow disks, open files,
their connection to ZooKeeper, and their failed logins at other brokers. The
console's page "Problems" runs the same checks.

A broker has a third of --timeout to respond. What cannot be checked within the
timeout is listed as skipped. In a large cluster, each step has the timeout.

With the server.properties of a broker, and on its machine, it also looks at
clocks and key stores, and connects to ZooKeeper itself.

docs/reference/doctor.md lists all checks.

Exit codes:

  0   everything is fine
  2   the arguments are wrong
  10  there are only warnings
  11  there is a failure: somebody cannot produce or consume`,
		Example: `  gracchus doctor --bootstrap-server kafka.example.com:9092
  gracchus doctor --bootstrap-server kafka.example.com:9093 --command-config client.properties
  gracchus doctor /etc/gracchus/server.properties --json`,
		Args: cobra.MaximumNArgs(1),
	}
	c := connect.AddFlags(cmd)
	flags.Add(cmd)
	cmd.Flags().Bool("json", false, "print the findings as JSON")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		clientConfig, err := c.Load()
		if err != nil {
			return err
		}
		// If no flag, variable or file names a bootstrap server, guess one: the address of a broker on this host.
		guess := c.Servers == "" && os.Getenv(connect.ServersVariable) == "" && len(clientConfig.Settings.Servers) == 0
		settings, err := settingsHere(&flags, cmdline.FileArgument(args, 0), guess)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		if guess && settings != nil {
			if own := ownAddress(settings.Broker(), clientConfig.Settings); own != "" {
				clientConfig.Servers = []string{own}
			}
		}
		ctx, erase := output.ShowProgress(cmd.Context(), cmd.ErrOrStderr())
		report, err := Examine(ctx, Config{Client: clientConfig, Settings: settings})
		erase()
		if err != nil {
			return err
		}
		return printReport(cmd, report)
	}
	return cmd
}

// printReport prints what was found. It returns the error with the exit code of the command.
func printReport(cmd *cobra.Command, r Report) error {
	err := cmdline.PrintResult(cmd, r, func() error { return output.Write(cmd.OutOrStdout(), ReportText(r)) })
	switch {
	case err != nil:
		return err
	case len(r.Problems) == 0:
		return nil
	case slices.ContainsFunc(r.Problems, func(p diagnose.Problem) bool { return p.Level == diagnose.Failure }):
		return &exit.Error{Code: exit.Failures}
	}
	return &exit.Error{Code: exit.Warnings}
}

// settingsHere returns the settings of a broker on this host, or nil if there is none. If the user gave no settings and guess
// is true, it looks for the broker that "gracchus start" runs in the current folder.
func settingsHere(flags *cmdline.Settings, file string, guess bool) (*config.Settings, error) {
	given := file != "" || len(flags.Overrides) > 0 || flags.Environment
	if !given && !guess {
		return nil, nil
	}
	settings, _, err := flags.Load(file)
	if err != nil {
		return settings, err
	}
	if given {
		return settings, nil
	}
	if _, err := os.Stat(settings.Broker().Storage.Dirs[0]); err != nil {
		return nil, nil // the default data directory does not exist, so no broker has run here
	}
	return settings, nil
}

// ownAddress returns the address at which a client with these settings reaches a broker on the same host, or "" if there is none.
func ownAddress(b *config.Broker, c *config.Client) string {
	for _, l := range b.Listeners {
		if l.Port == 0 || !fits(l.SecurityProtocol, c) { // with 0 the kernel chooses the port, so it is unknown here
			continue
		}
		if l.Everywhere() {
			l.Host = "localhost"
		}
		return l.Address()
	}
	return ""
}

// fits reports whether a client with these settings uses the security protocol of a listener.
func fits(protocol string, c *config.Client) bool {
	sameTLS := strings.HasSuffix(protocol, "SSL") == (c.TLS != nil)
	sameLogin := strings.HasPrefix(protocol, "SASL") == (c.Login != nil)
	return sameTLS && sameLogin
}

// ReportText formats a report for a terminal. It shortens long lists.
func ReportText(r Report) string {
	var out strings.Builder
	for _, text := range r.Good {
		fmt.Fprintf(&out, "ok       %s\n", output.Printable(text))
	}
	const maxSkipped = 50
	for _, text := range r.Skipped[:min(len(r.Skipped), maxSkipped)] {
		fmt.Fprintf(&out, "skipped  %s\n", output.Printable(text))
	}
	if more := len(r.Skipped) - maxSkipped; more > 0 {
		fmt.Fprintf(&out, "skipped  %d more, which --json lists\n", more)
	}
	problems, omitted := diagnose.Shorten(r.Problems)
	for _, p := range problems {
		fmt.Fprintf(&out, "\n%-8s %s\n", strings.ToUpper(string(p.Level)), output.Printable(p.What))
		if len(p.Affected) > 0 {
			fmt.Fprintf(&out, "         %s\n", output.Printable(p.AffectedText()))
		}
		fmt.Fprintf(&out, "         -> %s\n", output.Printable(p.Do))
	}
	for _, text := range omitted {
		fmt.Fprintf(&out, "\n%s\n", output.Printable(text))
	}
	return out.String()
}
