package server

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ProtectZnodesCommand returns the command "protect-znodes".
func ProtectZnodesCommand() *cobra.Command {
	var flags cmdline.Settings
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "protect-znodes [server.properties]",
		Short: "Let only the brokers change the existing znodes of a cluster",
		Long: `Gives the existing znodes of a cluster the ACLs that zookeeper.set.acl=true gives to
new ones: only the brokers' user of ZooKeeper may change them, or read passwords.

First restart all brokers with zookeeper.set.acl=true. Then run this once, with the
server.properties and the KAFKA_OPTS of a broker. It changes nothing if a running broker
lacks that setting or is another user. You can repeat it.`,
		Example: `  KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf gracchus protect-znodes server.properties`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, _, err := flags.Load(cmdline.FileArgument(args, 0))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			// This timeout limits each step of the work, not the whole.
			ctx, cancel := progress.WithTimeout(cmd.Context(), cmdline.ZooKeeperLimit)
			defer cancel()
			ctx, eraseProgress := output.ShowProgress(ctx, cmd.ErrOrStderr())
			place, znodes, err := offline.ProtectZnodes(ctx, settings, cmdline.ErrorLog()) // place says where ZooKeeper is
			eraseProgress()
			if err != nil {
				return err
			}
			line := fmt.Sprintf("protected %s in %s\n", text.Count(znodes, "znode"), output.Printable(place))
			result := map[string]any{"place": place, "znodes": znodes}
			return cmdline.PrintResult(cmd, result, func() error { return output.Write(cmd.OutOrStdout(), line) })
		},
	})
	flags.Add(cmd)
	return cmd
}
