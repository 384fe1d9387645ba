// Package cli has the commands of the program, one file for each.
package cli

import (
	"os"

	"github.com/spf13/cobra"
)

// Command returns the program's root command.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "gracchus",
		Short: "A message broker that speaks Kafka's protocol and keeps its state in ZooKeeper",
		// main prints errors on one line. Cobra prints the help only on request.
		SilenceErrors: true, SilenceUsage: true,
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.AddCommand(startCommand())
	root.AddCommand(statusCommand(), doctorCommand(), completionCommand(), manCommand())
	root.AddCommand(reloadCommand(), zooKeeperCommand(), kafkaToolCommand(Command), kafkaBrokersCommand())
	root.AddCommand(userCommand(), backupCommand(), restoreCommand(), checkMigrationCommand())
	produce := produceCommand()
	root.AddCommand(topicCommand(), relayCommand(), produce, consumeCommand(), groupCommand(), configCommand(), aclCommand())
	root.AddCommand(clusterCommand(), txnCommand(), tokenCommand(), versionCommand())
	root.AddCommand(localCommand(), logCommand(), protectZnodesCommand())
	addVersionFlag(root)
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		if cmd.Name() == cobra.ShellCompRequestCmd {
			produce.DisableFlagParsing = false // otherwise cobra does not complete its flags
		}
	}
	checkHelpTopic(root)
	checkNumberFlags(root)
	markUsageErrors(root)
	if tool := kafkaToolName(os.Args[0]); tool != "" {
		root.SetArgs(append([]string{"kafka-tool", tool}, os.Args[1:]...))
	}
	return root
}
