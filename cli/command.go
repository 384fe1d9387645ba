// Package cli has the program's root command. The packages below it have the other commands.
package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/acl"
	"github.com/gracchus-mq/gracchus/cli/apply"
	"github.com/gracchus-mq/gracchus/cli/backup"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/doctor"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/fault"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/cli/kafkatools"
	"github.com/gracchus-mq/gracchus/cli/kubernetes"
	"github.com/gracchus-mq/gracchus/cli/local"
	"github.com/gracchus-mq/gracchus/cli/logdump"
	"github.com/gracchus-mq/gracchus/cli/manual"
	"github.com/gracchus-mq/gracchus/cli/mirror"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/cli/records"
	"github.com/gracchus-mq/gracchus/cli/relay"
	"github.com/gracchus-mq/gracchus/cli/server"
	"github.com/gracchus-mq/gracchus/cli/token"
	"github.com/gracchus-mq/gracchus/cli/topic"
	"github.com/gracchus-mq/gracchus/cli/txn"
	"github.com/gracchus-mq/gracchus/cli/user"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Command returns the program's root command.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "gracchus",
		Short: "A message broker that speaks Kafka's protocol and keeps its state in ZooKeeper",
		Long: `Gracchus is a message broker that speaks Kafka's protocol. Try it:

  gracchus start                             # keeps running
  echo hello | gracchus produce greetings    # in another terminal
  gracchus consume greetings --exit`,
		// main prints errors on one line. Cobra prints the help only on request.
		SilenceErrors: true, SilenceUsage: true,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	produce := records.ProduceCommand()
	addGroup(root, "Run and test brokers", server.StartCommand(), local.Command(), fault.Command(), server.ZooKeeperCommand())
	addGroup(root, "Write and read records", produce, records.ConsumeCommand())
	addGroup(root, "Manage topics, groups and queues",
		topic.Command(), group.Command(), relay.Command(), config.Command(), apply.Command())
	addGroup(root, "Find problems", server.StatusCommand(), doctor.Command(), cluster.ClientsCommand(), txn.Command(), logdump.Command())
	addGroup(root, "Control access", user.Command(), acl.Command(), token.Command(), server.ReloadCommand(), server.ProtectZnodesCommand())
	addGroup(root, "Operate a cluster",
		cluster.Command(), backup.Command(), backup.RestoreCommand(), mirror.Command(), doctor.MigrationCommand())
	about := addGroup(root, "About this program", versionCommand(), manual.CompletionCommand(), manual.ManCommand())
	root.SetHelpCommandGroupID(about)
	root.AddCommand(kafkatools.Command(Command), kafkatools.BrokersCommand(), kubernetes.Command()) // the help hides these
	addVersionFlag(root)
	// produce parses its flags itself, so it has turned off cobra's parsing. But cobra completes only flags that it parses. Turn
	// the parsing on again when a shell asks for completions.
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		if cmd.Name() == cobra.ShellCompRequestCmd {
			produce.DisableFlagParsing = false
		}
	}
	// These three adjust the whole tree of commands, so they come after all commands have been added.
	cmdline.CheckHelpTopic(root)
	cmdline.CheckNumberFlags(root)
	cmdline.MarkUsageErrors(root)
	// If the program was started under the name of one of Kafka's scripts, it acts as that script.
	if tool := kafkatools.Name(os.Args[0]); tool != "" {
		root.SetArgs(append([]string{"kafka-tool", tool}, os.Args[1:]...))
	}
	return root
}

// addGroup adds commands that the help lists under a title. It returns the id of the group.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) (id string) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
	return title
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version and what it was built from",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { printVersion(cmd) },
	}
}

// addVersionFlag adds --version. It does not use cobra's own flag, whose text can only be changed with a text/template.
// Using that package would make the linker keep all unused methods in the binary.
func addVersionFlag(root *cobra.Command) {
	wanted := root.Flags().Bool("version", false, "print the version")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if !*wanted {
			return cmdline.NeedsCommand(cmd, args)
		}
		printVersion(cmd)
		return nil
	}
}

func printVersion(cmd *cobra.Command) {
	built := runtime.Version()
	if commit := release.Commit(); commit != "" {
		built += ", commit " + commit
	}
	fmt.Fprintf(cmd.OutOrStdout(), "gracchus %s (%s), compatible with Kafka 3.9\n", release.Version(), built)
}

// Fail prints the error of a command on one line, and returns the program's exit code.
func Fail(out io.Writer, err error) int {
	err = cmdline.MarkUnknownCommand(err)
	var withCode *exit.Error
	if !errors.As(err, &withCode) {
		withCode = &exit.Error{Code: exit.Failed, Err: err}
	}
	if withCode.Err != nil { // nil means that the command has printed everything itself
		message := connect.RewordMissingRequest(text.OneLine(err))
		fmt.Fprintln(out, "gracchus:", output.Printable(message))
	}
	return withCode.Code
}
