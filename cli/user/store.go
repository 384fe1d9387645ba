package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// userStore has the SCRAM users of a cluster. [zooKeeperUsers] reaches them directly in ZooKeeper, and [brokerUsers] through
// the brokers. A user has a separate password for each SCRAM mechanism.
type userStore interface {
	// Place describes where the users are stored. isNew is true if no broker has used this place yet.
	Place() (place string, isNew bool)
	// Set sets a user's password for one mechanism. replaced is true if the user had a password for it.
	Set(ctx context.Context, name, mechanism, password string, iterations int) (replaced bool, err error)
	// Delete deletes a user's password for one mechanism, or for all if mechanism is "". It returns the affected mechanisms.
	Delete(ctx context.Context, name, mechanism string) (deleted []string, err error)
	// All returns one entry for each password of each user.
	All(ctx context.Context) ([]offline.User, error)
	// Review returns warnings about the clients and brokers that would lose or gain access by a change. It fills in
	// change.Present, the user's present passwords, itself. If it cannot read them, it returns no warnings.
	Review(ctx context.Context, change admin.PasswordChange) []string
}

type userFlags struct {
	connection *connect.Flags
	overrides  []string         // the values of --override, which change settings of the server.properties
	settings   *config.Settings // a broker's settings, which name its ZooKeeper; set by load, and nil if the command asks brokers
}

func (f *userFlags) add(cmd *cobra.Command) {
	cmdline.AddOverrides(cmd, &f.overrides)
	cmdline.WithJSON(cmd)
}

// load decides whether the command uses brokers or ZooKeeper, and loads the configuration for that. file is a broker's
// server.properties, or "" for the defaults of a broker in the current folder.
//
// Other commands also take their brokers from an environment variable. Here only flags select brokers, because "gracchus user"
// has always used ZooKeeper by default. If only the variable names a cluster, load warns that it is ignored.
func (f *userFlags) load(cmd *cobra.Command, file string) (err error) {
	hasBrokerSettings := file != "" || len(f.overrides) > 0
	if cmd.Flags().Changed("bootstrap-server") || cmd.Flags().Changed("command-config") {
		if hasBrokerSettings {
			return exit.Usagef("give either --bootstrap-server and --command-config, or a server.properties and --override")
		}
		_, err = f.connection.Load()
		return err
	}
	if !hasBrokerSettings && os.Getenv(connect.ServersVariable) != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: this uses the broker in this folder. For the cluster of $%[1]s, "+
			"add --bootstrap-server \"$%[1]s\".\n", connect.ServersVariable)
	}
	f.settings, _, err = config.Load(file, f.overrides)
	return err
}

// with opens the userStore that load has chosen, calls do, and closes the store. If ZooKeeper has no cluster yet, create says
// whether to create one.
func (f *userFlags) with(cmd *cobra.Command, create bool, do func(context.Context, userStore) error) error {
	if f.settings == nil {
		return f.connection.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
			return do(ctx, brokerUsers{cl, f.connection})
		})
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Minute)
	defer cancel()
	users, err := offline.OpenUsers(ctx, f.settings, create, cmdline.ErrorLog())
	if err != nil {
		return err
	}
	err = do(ctx, zooKeeperUsers{users})
	closeErr := users.Close(context.WithoutCancel(ctx))
	return errors.Join(err, closeErr)
}

// zooKeeperUsers changes users in ZooKeeper. No broker has to run.
type zooKeeperUsers struct{ *offline.Users }

func (z zooKeeperUsers) Review(ctx context.Context, change admin.PasswordChange) []string {
	all, err := z.All(ctx)
	if err != nil {
		return nil
	}
	change.Present = map[scram.Mechanism]int{}
	for _, u := range all {
		if m, err := scram.ParseMechanism(u.Mechanism); err == nil && u.Name == change.User {
			change.Present[m] = u.Iterations
		}
	}
	return change.Warnings(admin.Authorizer{}) // without brokers to ask, nothing is known about their authorizer
}

// brokerUsers changes users by requests to the brokers. The requests carry a salted hash, and never the password itself.
type brokerUsers struct {
	cluster    connect.Cluster
	connection *connect.Flags
}

func (b brokerUsers) Place() (place string, isNew bool) {
	if cfg, err := b.connection.Load(); err == nil {
		return "the cluster of " + cfg.Servers[0], false
	}
	return "the cluster", false
}

func (b brokerUsers) Review(ctx context.Context, change admin.PasswordChange) []string {
	var err error
	change.Present, err = admin.UserPasswords(ctx, b.cluster.Admin, change.User)
	if err != nil {
		return nil
	}
	return admin.ReviewPasswords(ctx, b.cluster.Client.Client, b.cluster.BootstrapFirst(), change)
}

func (b brokerUsers) Set(ctx context.Context, name, mechanism, password string, iterations int) (replaced bool, err error) {
	m, err := scram.ParseMechanism(mechanism)
	if err != nil {
		return false, err
	}
	if err := admin.CheckUserAndIterations(name, iterations); err != nil {
		return false, exit.With(exit.Usage, err)
	}
	present, err := admin.UserPasswords(ctx, b.cluster.Admin, name)
	if err != nil {
		return false, err
	}
	_, replaced = present[m]
	return replaced, admin.SetPassword(ctx, b.cluster.Admin, name, m, password, iterations)
}

func (b brokerUsers) Delete(ctx context.Context, name, mechanism string) (deleted []string, err error) {
	present, err := admin.UserPasswords(ctx, b.cluster.Admin, name)
	if err != nil {
		return nil, err
	}
	mechanisms := slices.Sorted(maps.Keys(present))
	if mechanism != "" {
		only, err := scram.ParseMechanism(mechanism)
		if err != nil {
			return nil, err
		}
		mechanisms = slices.DeleteFunc(mechanisms, func(m scram.Mechanism) bool { return m != only })
	}
	if len(mechanisms) == 0 {
		return nil, exit.Errorf(exit.NotFound, "there is no user %s with a password for %s", name, cmp.Or(mechanism, "SCRAM"))
	}
	return admin.DeletePasswords(ctx, b.cluster.Admin, name, mechanisms)
}

func (b brokerUsers) All(ctx context.Context) (users []offline.User, err error) {
	described, err := admin.Users(ctx, b.cluster.Admin)
	for _, u := range described {
		if u.Err != nil {
			users = append(users, offline.User{Name: u.User, Err: u.Err})
		}
		for _, c := range u.CredInfos {
			users = append(users, offline.User{Name: u.User, Mechanism: c.Mechanism.String(), Iterations: int(c.Iterations)})
		}
	}
	return users, err
}
