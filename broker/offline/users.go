package offline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Users changes the users of a cluster that authenticate with SCRAM. It needs no running broker, so a cluster
// whose brokers authenticate with each other can get its first user.
type Users struct {
	manager *users.Manager
	access  *access
}

// User is a user that authenticates with SCRAM.
type User struct {
	Name       string
	Mechanism  string // such as "SCRAM-SHA-512"
	Iterations int
	Err        error // if the credential cannot be read
}

// OpenUsers connects to the ZooKeeper of the cluster to which a broker with these settings belongs. If ZooKeeper is embedded in
// that broker and the broker is stopped, OpenUsers runs ZooKeeper itself. If the broker has never run, its embedded ZooKeeper has
// no data yet, which is an error unless create is true. Close must be called afterwards.
func OpenUsers(ctx context.Context, settings *config.Settings, create bool, logger *slog.Logger) (u *Users, err error) {
	mode := storeRequired
	if create {
		mode = storeMayBeNew
	}
	u = &Users{}
	u.access, err = openAccess(ctx, settings, mode, logger, nil)
	if err != nil {
		if errors.Is(err, errNoStore) {
			err = fmt.Errorf("there are no users yet: %w", err)
		}
		closeErr := u.Close(context.WithoutCancel(ctx))
		return u, errors.Join(err, closeErr)
	}
	u.manager = users.New(zkmeta.New(u.access.session).Configs.Offline()) // Offline allows writes while there is no controller
	return u, nil
}

// Place describes, for messages, the ZooKeeper that stores the users. isNew means that no broker has used it yet.
func (u *Users) Place() (place string, isNew bool) { return u.access.place, u.access.isNew }

// Set sets the password of a user for one mechanism. It reports whether it replaced an earlier password.
func (u *Users) Set(ctx context.Context, name, mechanism, password string, iterations int) (replaced bool, err error) {
	m, err := scram.ParseMechanism(mechanism)
	if err != nil {
		return false, err
	}
	if err := admin.CheckUserAndIterations(name, iterations); err != nil {
		return false, err
	}
	if password == "" {
		return false, errors.New("the password is empty")
	}
	return u.manager.Set(ctx, name, m, password, iterations)
}

// Delete deletes the password of a user for one mechanism, or for all if mechanism is "". It returns
// the mechanisms for which the user had a password.
func (u *Users) Delete(ctx context.Context, name, mechanism string) (deleted []string, err error) {
	mechanisms := scram.Mechanisms[:]
	if mechanism != "" {
		m, err := scram.ParseMechanism(mechanism)
		if err != nil {
			return nil, err
		}
		mechanisms = []scram.Mechanism{m}
	}
	gone, err := u.manager.Delete(ctx, name, mechanisms)
	if errors.Is(err, kerr.ResourceNotFound) {
		return nil, fmt.Errorf("there is no user %q with a password for %v in %s", name, mechanisms, u.access.place)
	}
	for _, m := range gone {
		deleted = append(deleted, m.String())
	}
	return deleted, err
}

// All returns all users, sorted by name and mechanism.
func (u *Users) All(ctx context.Context) ([]User, error) {
	found, err := u.manager.All(ctx)
	if err != nil {
		return nil, err
	}
	var list []User
	for _, user := range found {
		if user.Err != nil {
			list = append(list, User{Name: user.Name, Err: user.Err})
		}
		for _, c := range user.Credentials {
			list = append(list, User{Name: user.Name, Mechanism: c.Mechanism.String(), Iterations: c.Iterations})
		}
	}
	return list, nil
}

// Close closes the connection. If OpenUsers has started an embedded ZooKeeper, Close stops it.
func (u *Users) Close(ctx context.Context) error { return u.access.close(ctx) }
