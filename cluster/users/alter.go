package users

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A user's SCRAM credentials are stored in the user's configuration in ZooKeeper, with the name of the mechanism as the key.
// The changes in this file go through Manager.update, which reads the configuration, calls an edit function, and writes the
// result. It calls that function again if it must retry the write: after a concurrent change, or after a lost response. In the
// second case the first write may have succeeded, so the function may find its own changes.

// Change sets or deletes a credential.
type Change struct {
	User      string
	Mechanism scram.Mechanism
	Delete    bool
	// The following fields are unused in a deletion.
	Salt           []byte
	SaltedPassword []byte
	Iterations     int32
}

// Result is the outcome of all changes of one user.
type Result struct {
	User string
	Err  error
}

// Alter makes the changes of each user together, or none of them. It returns one result for each user.
func (m *Manager) Alter(ctx context.Context, changes []Change) []Result {
	var results []Result
	byUser := map[string][]Change{}
	for _, c := range changes {
		if _, known := byUser[c.User]; !known {
			results = append(results, Result{User: c.User})
		}
		byUser[c.User] = append(byUser[c.User], c)
	}
	for i := range results {
		r := &results[i]
		r.Err = check(byUser[r.User])
		if r.Err == nil {
			r.Err = m.alter(ctx, r.User, byUser[r.User])
		}
	}
	return results
}

// check checks the changes of one user. If several are wrong, it returns the same error as Kafka: that of the last wrong
// change that sets a credential, or else that of the last wrong deletion.
func check(changes []Change) error {
	var setErr, deleteErr error
	for _, c := range changes {
		err := c.check()
		switch {
		case err != nil && c.Delete:
			deleteErr = err
		case err != nil:
			setErr = err
		}
	}
	if setErr != nil {
		return setErr
	}
	if deleteErr != nil {
		return deleteErr
	}
	seen := map[scram.Mechanism]bool{}
	for _, c := range changes {
		if seen[c.Mechanism] {
			return apierror.New(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
		seen[c.Mechanism] = true
	}
	return nil
}

func (c Change) check() error {
	switch {
	case c.User == "":
		return apierror.New(kerr.UnacceptableCredential, "Username must not be empty")
	case !c.Mechanism.Known():
		return apierror.New(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case c.Delete:
		return nil
	case c.Iterations < scram.MinIterations:
		return apierror.New(kerr.UnacceptableCredential, "Too few iterations")
	case c.Iterations > scram.MaxIterations:
		return apierror.New(kerr.UnacceptableCredential, "Too many iterations")
	}
	return nil
}

func (m *Manager) alter(ctx context.Context, user string, changes []Change) error {
	tried := false
	return m.update(ctx, user, func(config map[string]string) error {
		// In a retry, a credential that is to be deleted may be gone, because our own first write has succeeded, or because
		// another client has written. That is no error.
		isRetry := tried
		tried = true
		for _, c := range changes {
			_, found := config[c.Mechanism.String()]
			if c.Delete && !found && !isRetry {
				return apierror.New(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
			}
		}
		for _, c := range changes {
			if c.Delete {
				delete(config, c.Mechanism.String())
			} else {
				credential := scram.FromSaltedPassword(c.Mechanism, c.Salt, c.SaltedPassword, int(c.Iterations))
				config[c.Mechanism.String()] = credential.Encode()
			}
		}
		return nil
	})
}

// Set stores a new password of a user. It reports whether the user had one for this mechanism.
func (m *Manager) Set(ctx context.Context, user string, mechanism scram.Mechanism, password string,
	iterations int,
) (replaced bool, err error) {
	c, err := scram.NewCredential(mechanism, password, iterations)
	if err != nil {
		return false, err
	}
	err = m.update(ctx, user, func(config map[string]string) error {
		value, found := config[mechanism.String()]
		replaced = found && value != c.Encode() // an equal value is our own first write, which a retry finds
		config[mechanism.String()] = c.Encode()
		return nil
	})
	return replaced, err
}

// Delete deletes credentials of a user, and returns the mechanisms for which the user had one. It fails if there was none.
func (m *Manager) Delete(ctx context.Context, user string, mechanisms []scram.Mechanism) (deleted []scram.Mechanism, err error) {
	err = m.update(ctx, user, func(config map[string]string) error {
		var found []scram.Mechanism
		for _, mechanism := range mechanisms {
			if _, ok := config[mechanism.String()]; ok {
				delete(config, mechanism.String())
				found = append(found, mechanism)
			}
		}
		// A retry finds nothing if the first write has succeeded. The result of the first attempt then stays.
		if len(found) > 0 {
			deleted = found
		}
		if len(deleted) == 0 {
			return kerr.ResourceNotFound
		}
		return nil
	})
	return deleted, err
}

func (m *Manager) update(ctx context.Context, user string, edit func(config map[string]string) error) error {
	entity := zkmeta.UserConfig(user)
	err := m.zk.Update(ctx, entity, edit)
	if errors.Is(err, zkmeta.ErrNoController) { // as in Kafka, a configuration can change only while the cluster has a controller
		return fmt.Errorf("%w: %w", err, kerr.NotController)
	}
	if err != nil {
		return err
	}
	return m.zk.Notify(ctx, entity)
}
