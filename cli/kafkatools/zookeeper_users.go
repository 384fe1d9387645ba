package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// kafka-storage and kafka-configs write SCRAM users directly to ZooKeeper, which stores only salted hashes of their passwords.

// scramPassword is the password of a user for one mechanism.
type scramPassword struct {
	user, mechanism string
	password        config.Secret
	iterations      int
}

// newSCRAMPassword checks the parts of a password, so that a command fails before it changes anything. iterations may be "".
func newSCRAMPassword(user, mechanism, password, iterations string) (scramPassword, error) {
	m, err := scram.ParseMechanism(mechanism)
	if err != nil { // err is dropped: it quotes the mechanism, which includes the password if a bracket is missing
		return scramPassword{}, errors.New("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	if password == "" {
		return scramPassword{}, errors.New("the user needs a password")
	}
	p := scramPassword{user: user, mechanism: m.String(), password: config.Secret(password), iterations: scram.MinIterations}
	if iterations != "" {
		p.iterations, err = strconv.Atoi(iterations)
		if err != nil {
			return scramPassword{}, errors.New("the iterations must be a number")
		}
	}
	return p, admin.CheckUserAndIterations(user, p.iterations)
}

func (p scramPassword) set(ctx context.Context, users *offline.Users) error {
	if _, err := users.Set(ctx, p.user, p.mechanism, string(p.password), p.iterations); err != nil {
		return fmt.Errorf("set the password of user %q: %w", p.user, err)
	}
	return nil
}

// withUsers connects to the ZooKeeper of a broker with these settings, and calls use. It runs an embedded ZooKeeper itself, unless
// the broker does.
func withUsers(c *call, settings *config.Settings, use func(context.Context, *offline.Users) error) error {
	ctx, cancel := context.WithTimeout(c.cmd.Context(), cmdline.ZooKeeperLimit)
	defer cancel()
	const create = true // no broker may have run yet
	users, err := offline.OpenUsers(ctx, settings, create, cmdline.ErrorLog())
	if err != nil {
		return err
	}
	err = use(ctx, users)
	closeErr := users.Close(context.WithoutCancel(ctx))
	return errors.Join(err, closeErr)
}
