package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/client"
)

// connection has the flags that say how to reach a cluster.
type connection struct {
	servers, file string
	timeout       time.Duration
}

// The environment variables with defaults of these flags.
const (
	serversVariable = "GRACCHUS_BOOTSTRAP_SERVER"
	fileVariable    = "GRACCHUS_COMMAND_CONFIG"
)

// addConnection adds the flags to a command and to the commands below it.
func addConnection(cmd *cobra.Command) *connection {
	c := &connection{}
	flags := cmd.PersistentFlags()
	flags.StringVarP(&c.servers, "bootstrap-server", "b", "", "`host:port` of a broker, or several with commas (default $"+serversVariable+", or "+client.DefaultServer+")")
	flags.StringVar(&c.file, "command-config", "", "a `file` with the properties of Kafka's clients, for TLS and authentication (default $"+fileVariable+")")
	flags.DurationVar(&c.timeout, "timeout", 30*time.Second, "how long to wait for brokers")
	return c
}

// parent completes a command that only has others below it. They share its flags for the connection.
func parent(cmd *cobra.Command, below ...func(*connection) *cobra.Command) *cobra.Command {
	cmd.RunE = needsCommand
	c := addConnection(cmd)
	for _, command := range below {
		cmd.AddCommand(command(c))
	}
	return cmd
}

// load reads the settings.
func (c *connection) load() (*client.Config, error) {
	if c.timeout == 0 {
		return nil, usageError("--timeout 0 leaves the brokers no time to respond; write a span such as 30s or 1h")
	}
	cfg, err := client.Load(cmp.Or(c.servers, os.Getenv(serversVariable)), cmp.Or(c.file, os.Getenv(fileVariable)))
	if err != nil {
		return nil, exitWith(exitUsage, err)
	}
	return cfg, nil
}

// connect returns a client that has reached a broker.
func (c *connection) connect(cmd *cobra.Command, opts ...kgo.Opt) (*client.Client, error) {
	cfg, err := c.load()
	if err != nil {
		return nil, err
	}
	for _, w := range cfg.Warnings() {
		warn(cmd.ErrOrStderr(), w)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
	defer cancel()
	cl, err := cfg.Connect(ctx, opts...)
	return cl, withExitCode(err)
}

// cluster is a connected cluster.
type cluster struct {
	*client.Client
	admin *kadm.Client
}

// newCluster adds the admin client to a client.
func newCluster(cl *client.Client) cluster { return cluster{cl, kadm.NewClient(cl.Client)} }

// do connects to the cluster and calls action, which has the time of --timeout. The error has its exit code.
func (c *connection) do(cmd *cobra.Command, action func(ctx context.Context, cl cluster) error) error {
	// A broker that is gone should not take all the time: the error then names it.
	cl, err := c.connect(cmd, kgo.RetryTimeout(max(c.timeout/2, time.Second)), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
	defer cancel()
	admin := kadm.NewClient(cl.Client)
	admin.SetTimeoutMillis(int32(min(c.timeout, time.Hour).Milliseconds()))
	return withExitCode(withNeededRelease(cmd, cl.Explain(action(ctx, cluster{cl, admin}))))
}

// action returns the RunE of a command that has nothing to check before it connects.
func (c *connection) action(run func(ctx context.Context, cl cluster, cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return c.do(cmd, func(ctx context.Context, cl cluster) error { return run(ctx, cl, cmd, args) })
	}
}

// awaitCoordinator calls ask again as long as a group has no coordinator. This is so for a moment after a change
// of leaders, and when the first group of a cluster begins.
func awaitCoordinator(ctx context.Context, ask func() error) error {
	for {
		err := ask()
		if !errors.Is(err, kerr.CoordinatorNotAvailable) && !errors.Is(err, kerr.CoordinatorLoadInProgress) && !errors.Is(err, kerr.NotCoordinator) {
			return err
		}
		if client.Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// needsCommand is the action of a command that only has others below it.
func needsCommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageError("%s has no command %q; see %s --help", cmd.CommandPath(), args[0], cmd.CommandPath())
	}
	return cmd.Help()
}

// atLeast returns a check for a number of arguments. what names them.
func atLeast(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < n {
			return usageError("%s needs %s; see %s --help", cmd.CommandPath(), what, cmd.CommandPath())
		}
		return nil
	}
}

// exactly is like atLeast, and refuses further arguments.
func exactly(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return usageError("%s does not take the argument %q; see %s --help", cmd.CommandPath(), args[n], cmd.CommandPath())
		}
		return atLeast(n, what)(cmd, args)
	}
}
