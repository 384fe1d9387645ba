// Package user has the command "user", for users that authenticate with SCRAM.
package user

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// Each command works through brokers, or directly in ZooKeeper. userFlags.load chooses the way from the flags and the
// optional server.properties. userFlags.with then connects, and calls a function with a userStore, which hides the difference.

// These arguments tell userFlags.with what to do if ZooKeeper does not have the cluster yet: create it, or fail.
const (
	mayCreateCluster = true
	mustFindCluster  = false
)

// Command returns the commands for users that authenticate with SCRAM.
func Command() *cobra.Command {
	user := &cobra.Command{
		Use:   "user",
		Short: "Add, list and delete users that authenticate with SCRAM",
		Long: `Adds, lists and deletes users that authenticate with SCRAM.

With --bootstrap-server or --command-config, the commands ask the brokers, from
any machine.

Otherwise they use ZooKeeper, and no broker has to run. Give the same
server.properties and the same --override as to "gracchus start".`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return exit.Usagef("say what to do: gracchus user add, gracchus user list or gracchus user delete")
		},
	}
	c := connect.AddFlags(user)
	user.PersistentFlags().Lookup("bootstrap-server").Usage = "`host:port` of a broker, or several with commas; " +
		"without it the command uses ZooKeeper"
	user.AddCommand(addCommand(c), listCommand(c), deleteCommand(c))
	return user
}

// Listed is an element of "user list --json". A user has one for each mechanism for which it has a password.
type Listed struct {
	Name       string `json:"name"`
	Mechanism  string `json:"mechanism"`
	Iterations int    `json:"iterations"`
	Error      string `json:"error,omitempty"` // why the stored credential cannot be read
}

// Changed is the result of "user add --json" and "user delete --json".
type Changed struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
	Change     string   `json:"change"` // added, changed or deleted
}

func addCommand(c *connect.Flags) *cobra.Command {
	flags := userFlags{connection: c}
	var mechanism, passwordFile string
	var iterations int
	add := &cobra.Command{
		Use: "add NAME [server.properties | --bootstrap-server HOST:PORT] [--mechanism SCRAM-SHA-512] " +
			"[--password-file FILE] [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Add a user, or give it a new password",
		Long: `Adds a user that authenticates with SCRAM, or gives it a new password.

The password is asked for, or read from a file or from standard input. It is
never an argument, because others can read those.

Brokers that authenticate to each other with SCRAM need their user before they start.
So add it before the first start of the first broker.`,
		Example: `  gracchus user add admin server.properties
  gracchus user add alice --bootstrap-server kafka1:9093 --command-config admin.properties
  gracchus user add alice --mechanism SCRAM-SHA-256 --password-file alice.txt
  pass show kafka/alice | gracchus user add alice server.properties`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.load(cmd, cmdline.FileArgument(args, 1)); err != nil {
				return err
			}
			m, err := scram.ParseMechanism(mechanism) // before the user types a password
			if err != nil {
				return err
			}
			password, err := readPassword(cmd, args[0], passwordFile)
			if err != nil {
				return err
			}
			return flags.with(cmd, mayCreateCluster, func(ctx context.Context, users userStore) error {
				warn(ctx, cmd, users, admin.PasswordChange{User: args[0], Mechanisms: []scram.Mechanism{m}})
				replaced, err := users.Set(ctx, args[0], m.String(), password, iterations)
				if err != nil {
					return err
				}
				change, verb := "added", "added"
				if replaced {
					change = "changed"
					verb = "changed the password of"
				}
				if cmdline.WantsJSON(cmd) {
					return output.JSON(cmd.OutOrStdout(), Changed{Name: args[0], Mechanisms: []string{m.String()}, Change: change})
				}
				place, isNew := users.Place() // where the users are stored, and whether no broker has used that place yet
				fmt.Fprintf(cmd.OutOrStdout(), "%s user %s for %s in %s\n", verb, output.Printable(args[0]), m, output.Printable(place))
				if isNew {
					fmt.Fprintln(cmd.ErrOrStderr(),
						"This is a new cluster. Start its first broker with the same settings, and in the same directory if log.dirs is relative.")
				}
				return nil
			})
		},
	}
	flags.add(add)
	add.Flags().StringVar(&mechanism, "mechanism", admin.DefaultMechanism.String(),
		"how the user authenticates: SCRAM-SHA-512 or SCRAM-SHA-256")
	add.Flags().StringVar(&passwordFile, "password-file", "", "read the password from a `file`; - is standard input")
	add.Flags().IntVar(&iterations, "iterations", admin.DefaultIterations, "how often the password is hashed, from 4096 to 16384")
	return add
}

func listCommand(c *connect.Flags) *cobra.Command {
	flags := userFlags{connection: c}
	list := &cobra.Command{
		Use:                   "list [server.properties | --bootstrap-server HOST:PORT] [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "List the users with their mechanisms and iterations",
		Args:                  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.load(cmd, cmdline.FileArgument(args, 0)); err != nil {
				return err
			}
			return flags.with(cmd, mustFindCluster, func(ctx context.Context, users userStore) error {
				all, err := users.All(ctx)
				if err != nil {
					return err
				}
				var rows [][2]string
				listed := []Listed{}
				for _, u := range all {
					one := Listed{Name: u.Name, Mechanism: u.Mechanism, Iterations: u.Iterations}
					details := fmt.Sprintf("%s  %d", u.Mechanism, u.Iterations)
					if u.Err != nil {
						details = u.Err.Error()
						one.Error = details
					}
					rows = append(rows, [2]string{u.Name, details})
					listed = append(listed, one)
				}
				return cmdline.PrintResult(cmd, listed, func() error { return output.Write(cmd.OutOrStdout(), output.AlignPairs("", rows)) })
			})
		},
	}
	flags.add(list)
	return list
}

func deleteCommand(c *connect.Flags) *cobra.Command {
	flags := userFlags{connection: c}
	var mechanism string
	remove := &cobra.Command{
		Use: "delete NAME [server.properties | --bootstrap-server HOST:PORT] [--mechanism SCRAM-SHA-512] " +
			"[--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Delete the passwords of a user",
		Long: `Deletes the passwords of a user, so that it can no longer authenticate with SCRAM.
Its quotas and ACLs stay.`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.load(cmd, cmdline.FileArgument(args, 1)); err != nil {
				return err
			}
			return flags.with(cmd, mustFindCluster, func(ctx context.Context, users userStore) error {
				change := admin.PasswordChange{User: args[0], Mechanisms: scram.Mechanisms[:], Delete: true}
				if mechanism != "" {
					only, err := scram.ParseMechanism(mechanism)
					if err != nil {
						return err
					}
					change.Mechanisms = []scram.Mechanism{only}
				}
				warn(ctx, cmd, users, change)
				deleted, err := users.Delete(ctx, args[0], mechanism)
				if err != nil {
					return err
				}
				if cmdline.WantsJSON(cmd) {
					return output.JSON(cmd.OutOrStdout(), Changed{Name: args[0], Mechanisms: deleted, Change: "deleted"})
				}
				place, _ := users.Place()
				fmt.Fprintf(cmd.OutOrStdout(), "deleted user %s for %s in %s\n",
					output.Printable(args[0]), strings.Join(deleted, " and "), output.Printable(place))
				return nil
			})
		},
	}
	flags.add(remove)
	remove.Flags().StringVar(&mechanism, "mechanism", "", "delete only the password for this mechanism")
	return remove
}

// warn prints the warnings for a change, before it is made.
func warn(ctx context.Context, cmd *cobra.Command, users userStore, change admin.PasswordChange) {
	for _, w := range users.Review(ctx, change) {
		output.Warn(cmd.ErrOrStderr(), w)
	}
}
