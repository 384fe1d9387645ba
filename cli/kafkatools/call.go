package kafkatools

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// call is one call of a tool.
type call struct {
	*options
	cmd     *cobra.Command // has the context, and the standard input and output
	stdout  io.Writer      // for commands that keep running; unlike the output of cmd, it does not remember write errors
	newRoot func() *cobra.Command
	reached *connect.Flags // the result of awaitBroker, or nil
}

// printf prints to the standard output. It escapes the arguments that are strings, because they may come from the cluster.
func (c *call) printf(format string, args ...any) {
	args = slices.Clone(args)
	for i, arg := range args {
		if text, isText := arg.(string); isText {
			args[i] = output.Printable(text)
		}
	}
	fmt.Fprintf(c.cmd.OutOrStdout(), format, args...)
}

func (c *call) warn(texts ...string) { output.WarnAll(c.cmd.ErrOrStderr(), texts) }

// quiet returns a copy of the call that prints no warnings.
func (c *call) quiet() *call {
	cmd := &cobra.Command{}
	cmd.SetContext(c.cmd.Context())
	cmd.SetErr(io.Discard)
	return &call{options: c.options, cmd: cmd, stdout: c.stdout, newRoot: c.newRoot, reached: c.reached}
}

// gracchus runs a command of Gracchus.
func (c *call) gracchus(args ...string) error {
	return c.execute(c.cmd.Context(), c.newRoot(), c.cmd.OutOrStdout(), args)
}

// capture runs a command of Gracchus against the cluster of the call, and returns what it prints. Its warnings still reach the user.
func (c *call) capture(command, subcommand string, args ...string) ([]byte, error) {
	if _, err := c.awaitBroker(); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err := c.execute(c.cmd.Context(), c.newRoot(), &out, slices.Concat([]string{command, subcommand}, c.connection(), args))
	return out.Bytes(), err
}

// captureJSON is like capture, and decodes the JSON of the command into result.
func (c *call) captureJSON(result any, command, subcommand string, args ...string) error {
	out, err := c.capture(command, subcommand, append([]string{"--json"}, args...)...)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, result)
}

func (c *call) execute(ctx context.Context, command *cobra.Command, out io.Writer, args []string) error {
	command.SilenceErrors = true
	command.SilenceUsage = true
	command.SetArgs(args)
	command.SetIn(c.cmd.InOrStdin())
	command.SetOut(out)
	command.SetErr(c.cmd.ErrOrStderr())
	return command.ExecuteContext(ctx)
}

// connectionOptions say how to reach the cluster. Each tool takes the names of all tools and releases.
const connectionOptions = "bootstrap-server broker-list command-config producer.config consumer.config "

func (o *options) servers() string {
	return cmp.Or(o.get("bootstrap-server"), o.get("broker-list"), o.optionProperties(clientPropertyOptions...)["bootstrap.servers"])
}

var clientFileOptions = []string{"command-config", "producer.config", "consumer.config"}

func (o *options) clientFile() string {
	for _, option := range clientFileOptions {
		if file := o.get(option); file != "" {
			return file
		}
	}
	return os.Getenv(connect.FileVariable)
}

// connection returns the flags of Gracchus that say how to reach the cluster.
func (o *options) connection() (args []string) {
	if servers := o.servers(); servers != "" {
		args = append(args, "--bootstrap-server="+servers)
	}
	if file := o.clientFile(); file != "" {
		args = append(args, "--command-config="+file)
	}
	return args
}

// withCluster connects to the cluster, and calls action.
func (c *call) withCluster(action func(ctx context.Context, cl connect.Cluster) error) error {
	flags, err := c.awaitBroker()
	if err != nil {
		return err
	}
	return flags.Do(c.cmd, action)
}

// orNull returns what Java prints for a text that may be null.
func orNull(text *string) string {
	if text == nil {
		return "null"
	}
	return output.Printable(*text)
}
