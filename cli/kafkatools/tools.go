// Package kafkatools emulates Kafka's commands, such as kafka-topics.sh. Health checks, init containers and tutorials call them, so
// the container image has them as links to this program.
//
// A tool is one of these commands, and a [call] is one run of it. A tool reads Kafka's options, and prints what Kafka 4.3 prints. For a
// change it runs the command of Gracchus if there is one, so that the same checks and warnings apply. docs/reference/kafka-commands.md
// lists the differences from Kafka.
package kafkatools

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// kafkaVersion is the release of Kafka whose commands this package emulates.
const kafkaVersion = "4.3.1"

// tool is a command of Kafka. Spaces separate the names in each list.
type tool struct {
	commands       string // its subcommands
	valueOptions   string // the options that take a value
	optionalValues string // the options that may have a value
	listOptions    string // the options that take all arguments up to the next option
	switches       string // the options without a value
	run            func(c *call) error
}

// tools are the commands by name, without .sh.
var tools = map[string]tool{
	"cub":                       readyTool,
	"kafka-acls":                aclsTool,
	"kafka-broker-api-versions": apiVersionsTool,
	"kafka-cluster":             clusterTool,
	"kafka-configs":             configsTool,
	"kafka-console-consumer":    consumerTool,
	"kafka-console-producer":    producerTool,
	"kafka-consumer-groups":     groupsTool,
	"kafka-consumer-perf-test":  consumerPerfTool,
	"kafka-delete-records":      deleteRecordsTool,
	"kafka-get-offsets":         offsetsTool,
	"kafka-leader-election":     electionTool,
	"kafka-log-dirs":            logDirsTool,
	"kafka-metadata-quorum":     quorumTool,
	"kafka-producer-perf-test":  producerPerfTool,
	"kafka-server-start":        serverTool,
	"kafka-storage":             storageTool,
	"kafka-topics":              topicsTool,
	"zookeeper-server-start":    zooKeeperTool,
}

// Name returns the command of Kafka that the path of this program names, or "". For /opt/kafka/bin/kafka-topics.sh that is
// "kafka-topics".
func Name(program string) string {
	name := strings.TrimSuffix(filepath.Base(program), ".sh")
	_, isEmulated := tools[name]
	if isEmulated || name == runClass || missingTools[name] != "" {
		return name
	}
	return ""
}

// Command returns a command that emulates the Kafka command named by its first argument. newRoot returns a new root command.
func Command(newRoot func() *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "kafka-tool NAME [ARGUMENT]...", Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cmdline.SurviveLostReaders()
			c := &call{cmd: cmd, newRoot: newRoot, stdout: cmd.OutOrStdout()}
			out := &checkedOutput{to: c.stdout}
			cmd.SetOut(out)
			if err := runTool(c, args[0], args[1:]); err != nil {
				return withKafkaExitCode(err)
			}
			return withKafkaExitCode(out.failure())
		},
	}
}

// withKafkaExitCode gives an error the code 1, which Kafka's commands use for every failure.
func withKafkaExitCode(err error) error {
	if err == nil {
		return nil
	}
	if withCode, ok := errors.AsType[*exit.Error](err); ok && withCode.Err == nil {
		return exit.With(exit.Failed, nil) // the command has printed the error itself
	}
	return exit.With(exit.Failed, err)
}

func runTool(c *call, name string, args []string) (err error) {
	if name == runClass { // kafka-run-class names the tool by its Java class
		name, args, err = toolOfClass(args)
		if err != nil {
			return err
		}
	}
	if advice := missingTools[name]; advice != "" {
		return fmt.Errorf("this image has no %s; %s", name, advice)
	}
	c.options, err = parseOptions(name, args)
	if err != nil {
		return err
	}
	switch {
	case c.has("help"):
		return printHelp(c, tools[name])
	case c.has("version"):
		c.printf("%s\n", kafkaVersion)
		return nil
	}
	if err := checkClientCall(c, tools[name]); err != nil {
		return err
	}
	return tools[name].run(c)
}

// checkClientCall reports the options and arguments that a tool would ignore when it connects to the cluster. They may have been meant
// to secure the connection.
func checkClientCall(c *call, t tool) error {
	if !strings.HasPrefix(t.valueOptions, connectionOptions) { // the tool is no client
		return nil
	}
	if files := c.given(clientFileOptions...); len(files) > 1 {
		return c.exclude(files[0], files[1])
	}
	if t.commands == "" && len(c.arguments) > 0 { // Kafka accepts them. The warning does not show them, because one may be a password.
		c.warn("arguments without an option in front have no effect; repeat the option for each value")
	}
	warnOfUnknownProperties(c)
	return nil
}

// printHelp lists the options of a tool. As in Kafka, that is a success only for a tool with subcommands.
func printHelp(c *call, t tool) error {
	help := fmt.Sprintf("This is %s of Gracchus. The options mean what they mean in Kafka.\n\n", c.tool)
	list := func(format, names string) {
		for name := range strings.FieldsSeq(names) {
			line := fmt.Sprintf(format, name)
			if len(name) == 1 {
				line = strings.Replace(line, "--", "-", 1)
			}
			help += line
		}
	}
	list("  %s\n", t.commands)
	list("  --%s\n", t.switches+" "+commonSwitches)
	list("  --%s [VALUE]\n", t.optionalValues)
	list("  --%s VALUE\n", t.valueOptions)
	list("  --%s VALUE...\n", t.listOptions)
	if t.commands != "" {
		fmt.Fprint(c.cmd.OutOrStdout(), help)
		return nil
	}
	fmt.Fprint(c.cmd.ErrOrStderr(), help)
	return exit.With(exit.Failed, nil)
}
