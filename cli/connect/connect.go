// Package connect has the flags that say how to reach a cluster, and runs a command with a connection to it.
package connect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Flags say how to reach a cluster.
type Flags struct {
	Servers, file string
	Timeout       time.Duration
	// Properties take the place of the file, unless they are nil. Kafka's commands can have properties as options.
	Properties map[string]string
}

// The environment variables with defaults of these flags.
const (
	ServersVariable = "GRACCHUS_BOOTSTRAP_SERVER"
	FileVariable    = "GRACCHUS_COMMAND_CONFIG"
)

// AddFlags adds the flags to a command and to the commands below it.
func AddFlags(cmd *cobra.Command) *Flags {
	c := &Flags{}
	flags := cmd.PersistentFlags()
	flags.StringVarP(&c.Servers, "bootstrap-server", "b", "",
		"`host:port` of a broker, or several with commas (default $"+ServersVariable+", or "+dialer.DefaultServer+")")
	flags.StringVar(&c.file, "command-config", "",
		"a `file` with the properties of Kafka's clients, for TLS and authentication (default $"+FileVariable+")")
	flags.DurationVar(&c.Timeout, "timeout", client.DefaultTimeout, "how long to wait for brokers")
	return c
}

// Parent completes a command that only groups subcommands. The subcommands share its connection flags.
func Parent(cmd *cobra.Command, below ...func(*Flags) *cobra.Command) *cobra.Command {
	cmd.RunE = cmdline.NeedsCommand
	c := AddFlags(cmd)
	for _, command := range below {
		cmd.AddCommand(command(c))
	}
	return cmd
}

// Load returns the client's configuration, from the flags, their environment variables, and the file of --command-config.
func (c *Flags) Load() (*client.Config, error) {
	if c.Timeout == 0 {
		return nil, exit.Usagef("--timeout 0 leaves the brokers no time to respond; write a span such as 30s or 1h")
	}
	cfg, err := c.load()
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	cfg.Timeout = c.Timeout
	return cfg, nil
}

func (c *Flags) load() (*client.Config, error) {
	servers := cmp.Or(c.Servers, os.Getenv(ServersVariable))
	if c.Properties != nil {
		return client.Parse(servers, c.Properties)
	}
	return client.Load(servers, cmp.Or(c.file, os.Getenv(FileVariable)))
}

// Connect returns a client that has reached a broker.
func (c *Flags) Connect(cmd *cobra.Command, opts ...kgo.Opt) (*client.Client, error) {
	cfg, err := c.Load()
	if err != nil {
		return nil, err
	}
	for _, w := range cfg.Warnings() {
		output.Warn(cmd.ErrOrStderr(), w)
	}
	cl, err := cfg.Connect(cmd.Context(), opts...)
	return cl, exit.Classify(err)
}

// Cluster is a connected cluster.
type Cluster struct {
	*client.Client
	Admin *kadm.Client
}

// NewCluster adds the admin client to a client.
func NewCluster(cl *client.Client) Cluster { return Cluster{cl, kadm.NewClient(cl.Client)} }

// Do connects to the cluster and calls action. The action's context ends when the action has reported no progress for --timeout.
// The returned error carries an exit code.
func (c *Flags) Do(cmd *cobra.Command, action func(ctx context.Context, cl Cluster) error) error {
	// Retries end after half of --timeout, so that the error names an unreachable broker and not just the timeout.
	retries := kgo.RetryTimeout(max(c.Timeout/2, time.Second))
	freshMetadata := kgo.MetadataMinAge(100 * time.Millisecond) // by default, kgo waits seconds before it refreshes metadata
	cl, err := c.Connect(cmd, client.RequestTimeout(c.Timeout), retries, freshMetadata)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := progress.WithTimeout(cmd.Context(), c.Timeout)
	defer cancel()
	admin := kadm.NewClient(cl.Client)
	admin.SetTimeoutMillis(int32(min(c.Timeout, time.Hour).Milliseconds())) // the limit keeps the value within an int32
	err = action(ctx, Cluster{cl, admin})
	err = cl.Explain(err)
	err = withNeededRelease(cmd, err)
	return exit.Classify(err)
}

// Action returns the RunE of a command that has nothing to check before it connects.
func (c *Flags) Action(
	run func(ctx context.Context, cl Cluster, cmd *cobra.Command, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return c.Do(cmd, func(ctx context.Context, cl Cluster) error { return run(ctx, cl, cmd, args) })
	}
}

// PrintNext prints commands to try, with the flags of the connection.
func (c *Flags) PrintNext(out io.Writer, commands ...string) {
	var flags string
	if c.Servers != "" {
		flags += " --bootstrap-server " + text.ShellWord(c.Servers)
	}
	if c.file != "" {
		flags += " --command-config " + text.ShellWord(c.file)
	}
	fmt.Fprintln(out, "\nTry next:")
	for _, command := range commands {
		fmt.Fprintln(out, " ", output.Printable(command+flags))
	}
}
