// Package fault has the command "fault", with which a test makes brokers lose, refuse or delay responses, or crash.
package fault

import (
	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// Command returns the commands that cause faults for tests.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "fault",
		Aliases: []string{"faults"},
		Short:   "Cause faults, to test that your programs survive them",
		Long: `Causes faults in a cluster, to test that your programs survive them. Each broker needs
` + fault.EnableSetting + `=true.

lose, refuse and delay add a fault that waits for the requests of your program. Use
wait to make sure that it has happened. The other faults happen at once.

` + exit.Help,
		Example: `  gracchus fault lose --request Produce --topic orders
  gracchus fault wait
  gracchus fault move-leader orders
  gracchus fault clear`,
	}, loseCommand, refuseCommand, delayCommand, listCommand, waitCommand, clearCommand,
		removeMemberCommand, moveLeaderCommand, crashCommand)
}
