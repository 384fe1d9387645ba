package startup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// SetUsers sets the passwords of gracchus.scram.users for all SCRAM mechanisms.
func SetUsers(ctx context.Context, manager *users.Manager, passwords map[string]config.Secret) error {
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		for _, mechanism := range scram.Mechanisms {
			if _, err := manager.Set(ctx, name, mechanism, string(passwords[name]), scram.MinIterations); err != nil {
				return fmt.Errorf("set the password of user %q: %w", name, err)
			}
		}
	}
	return nil
}
