package moves

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// A command locks the cluster while it starts moves or changes their throttle. Kafka's protocol has no lock, so the command
// writes a property into the configuration that all brokers share. It holds the lock once every broker shows this property and
// no other lock. The name of the property says everything:
//
//	gracchus.moves.lock/SECONDS/RANDOM
//
// SECONDS is the Unix time at which the lock expires, in case the command is killed.
const (
	lockPrefix   = "gracchus.moves.lock/"
	lockLifetime = 5 * time.Minute
)

// lockedError says that another command has the lock, and when that lock expires.
type lockedError struct{ until time.Time }

func (e lockedError) Error() string {
	return "another command is starting moves or changing their throttle; if it was killed, its lock ends at " +
		e.until.UTC().Format("15:04:05 UTC") + ", or with gracchus cluster cancel"
}

// commandLock is what a command remembers about its own lock between its attempts to take it.
type commandLock struct {
	name        string // "" until the first attempt to write it
	mayBeStored bool   // the brokers may have the lock, so it must be removed at the end
}

// WithLock takes the lock, runs the function do, and releases the lock. While another command has the lock, c.retry repeats the
// attempt until the timeout.
//
// A user without the right to change the brokers' configuration cannot write a lock. For such a user, WithLock runs the function
// without one. Such a user cannot change a broker's throttle either, and so cannot disturb the throttle of another command.
func (c Cluster) WithLock(ctx context.Context, do func() error) error {
	var own commandLock
	err := c.retry(ctx, func() error { return c.tryLock(ctx, &own) })
	if errors.Is(err, kerr.ClusterAuthorizationFailed) { // the user is not allowed to write a lock
		return do()
	}
	if err == nil {
		err = do()
	}
	if own.mayBeStored {
		_ = c.removeLocks(context.WithoutCancel(ctx), own.name) // if this fails, the lock expires
	}
	return err
}

// tryLock makes one attempt to take the lock, and updates own.
func (c Cluster) tryLock(ctx context.Context, own *commandLock) error {
	locks, err := c.readLocks(ctx, controller{c})
	if err != nil {
		return err
	}
	if err := checkLocks(locks, own.name); err != nil {
		return err
	}
	// The lock's lifetime begins only after the wait for other locks. Later attempts keep the name, so that they recognize
	// a lock that an earlier attempt has left.
	if own.name == "" {
		own.name = fmt.Sprintf("%s%d/%016x", lockPrefix, time.Now().Add(lockLifetime).Unix(), rand.Uint64())
	}
	own.mayBeStored = true
	expiredLocks := lists.Without(locks, []string{own.name}) // checkLocks has found no other valid lock
	err = c.writeLock(ctx, own.name, expiredLocks)
	if errors.As(err, new(lockedError)) {
		// Two commands have written their locks at the same time. Each removes its own, and tries again after a random pause.
		if removeErr := c.removeLocks(ctx, own.name); removeErr == nil {
			own.mayBeStored = false
		}
		_ = async.Sleep(ctx, rand.N(500*time.Millisecond))
	}
	return err
}

// writeLock writes this command's lock, and removes the expired ones. It returns when all brokers show the new
// lock, or with a lockedError when a broker shows the lock of another command.
func (c Cluster) writeLock(ctx context.Context, ownLock string, expiredLocks []string) error {
	change := edits{}
	for _, name := range expiredLocks {
		change[name] = ""
	}
	change[ownLock] = "true"
	if err := c.alter(ctx, brokerConfig, map[string]edits{allBrokers: change}); err != nil {
		return err
	}
	// awaitBrokers retries a broker for as long as the callback returns an error. If another command has a lock, the wait must end
	// instead. The callback therefore reports such a conflict in conflictErr, and returns nil.
	var conflictErr error
	err := c.awaitBrokers(ctx, func(id int32) error {
		if conflictErr != nil {
			return nil // this attempt has failed, so do not wait for the remaining brokers
		}
		locks, err := c.readLocks(ctx, c.broker(id))
		if err != nil {
			return err
		}
		conflictErr = checkLocks(locks, ownLock)
		if conflictErr == nil && !slices.Contains(locks, ownLock) {
			return errNotApplied
		}
		return nil
	})
	return errors.Join(conflictErr, err)
}

// checkLocks returns an error if another command has a lock that has not expired.
func checkLocks(locks []string, ownLock string) error {
	for _, name := range locks {
		text, _, _ := strings.Cut(strings.TrimPrefix(name, lockPrefix), "/")
		seconds, _ := strconv.ParseInt(text, 10, 64) // a malformed lock has expired
		if until := time.Unix(seconds, 0); name != ownLock && time.Now().Before(until) {
			return lockedError{until}
		}
	}
	return nil
}

// readLocks returns the locks that a broker knows.
func (c Cluster) readLocks(ctx context.Context, from kmsg.Requestor) (names []string, err error) {
	found, err := c.describe(ctx, from, brokerConfig, []string{allBrokers})
	for name := range found[allBrokers] {
		if strings.HasPrefix(name, lockPrefix) {
			names = append(names, name)
		}
	}
	return names, err
}

// removeLocks removes locks, and waits until no broker shows them. It repeats the removal once a second, because another
// command that writes the configuration at the same moment can bring a lock back.
func (c Cluster) removeLocks(ctx context.Context, names ...string) error {
	change := edits{}
	for _, name := range names {
		change[name] = ""
	}
	remove := func() error { return c.alter(ctx, brokerConfig, map[string]edits{allBrokers: change}) }
	if err := c.retry(ctx, remove); err != nil {
		return err
	}
	removedAt := time.Now()
	return c.awaitBrokers(ctx, func(id int32) error {
		locks, err := c.readLocks(ctx, c.broker(id))
		if err != nil {
			return err
		}
		stillShown := slices.ContainsFunc(locks, func(name string) bool { return slices.Contains(names, name) })
		if !stillShown {
			return nil
		}
		if time.Since(removedAt) > time.Second {
			removedAt = time.Now()
			err = remove()
		}
		return errors.Join(errNotApplied, err)
	})
}

// BreakLocks removes the locks of other commands.
func (c Cluster) BreakLocks(ctx context.Context) error {
	var locks []string
	err := c.retry(ctx, func() (err error) {
		locks, err = c.readLocks(ctx, controller{c})
		return err
	})
	if err != nil {
		return err
	}
	if len(locks) == 0 {
		return nil
	}
	return c.removeLocks(ctx, locks...)
}
