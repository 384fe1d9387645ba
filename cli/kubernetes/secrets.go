package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	checkInterval = 5 * time.Second
	retryInterval = time.Minute
)

// secretWatcher applies changes of the mounted Secrets to the running broker. One goroutine uses it.
type secretWatcher struct {
	pod     podconfig.Pod
	applied podconfig.Secrets
	run     runner
	logger  *slog.Logger

	lastError string // is logged only once
}

// watch checks the Secrets until ctx ends. It waits longer after a failure, because the broker logs each refusal.
func (w *secretWatcher) watch(ctx context.Context) {
	for pause := checkInterval; async.Sleep(ctx, pause) == nil; {
		w.check(ctx)
		pause = checkInterval
		if w.lastError != "" {
			pause = retryInterval
		}
	}
}

// check applies what has changed. The next call repeats what has failed.
func (w *secretWatcher) check(ctx context.Context) {
	var err error
	if w.pod.Spec.TLS {
		err = w.renewCertificate(ctx)
	}
	if w.pod.Spec.SCRAM {
		err = errors.Join(err, w.updateUsers(ctx))
	}
	if err == nil {
		w.lastError = ""
	} else if ctx.Err() == nil && err.Error() != w.lastError {
		w.lastError = err.Error()
		w.logger.Error("cannot apply a changed Secret", "err", err)
	}
}

func (w *secretWatcher) renewCertificate(ctx context.Context) error {
	certificate, err := w.pod.Dirs.ReadCertificate(w.pod.Host())
	if err != nil || certificate == w.applied.Certificate {
		return err
	}
	if err := w.pod.Dirs.WriteKeyStore(certificate); err != nil {
		return err
	}
	if _, err := w.run(ctx, "", "reload", w.pod.Dirs.ServerProperties()); err != nil {
		return err
	}
	w.applied.Certificate = certificate
	w.logger.Info("the broker uses the new certificate of the Secret")
	return nil
}

// updateUsers sets new passwords, and deletes the users that have left the Secret. Every broker does the same.
func (w *secretWatcher) updateUsers(ctx context.Context) error {
	users, err := w.pod.Dirs.ReadUsers()
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(w.applied.Users)) {
		if _, stays := users[name]; !stays {
			errs = append(errs, w.deleteUser(ctx, name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if users[name] != w.applied.Users[name] {
			errs = append(errs, w.setPassword(ctx, name, users[name]))
		}
	}
	return errors.Join(errs...)
}

func (w *secretWatcher) deleteUser(ctx context.Context, name string) error {
	_, err := w.run(ctx, "", "user", "delete", "--", name, w.pod.Dirs.ServerProperties())
	if err != nil && !hasExitCode(err, exit.NotFound) { // another broker may have been first
		return fmt.Errorf("delete user %q: %w", name, err)
	}
	delete(w.applied.Users, name)
	w.logger.Info("deleted a user who has left the Secret", "user", name)
	return nil
}

func (w *secretWatcher) setPassword(ctx context.Context, name, password string) error {
	if name == podconfig.BrokerUser {
		return errOwnPasswordChanged
	}
	if _, err := w.run(ctx, password, "user", "add", "--password-file", "-", "--", name, w.pod.Dirs.ServerProperties()); err != nil {
		return fmt.Errorf("set the password of user %q: %w", name, err)
	}
	w.applied.Users[name] = password
	w.logger.Info("set a password from the Secret", "user", name)
	return nil
}
