package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	checkInterval = 5 * time.Second
	retryInterval = time.Minute
)

// secretWatcher applies changes of the mounted Secrets to the running broker: a new TLS certificate, and changed SCRAM users.
// A "refusal" describes a Secret that could not be applied. Only the method refused is safe for concurrent use.
type secretWatcher struct {
	pod         podconfig.Pod
	certificate podconfig.Certificate // the one that the broker uses
	users       *secretUsers          // copies the SCRAM users of the Secret to ZooKeeper
	run         runner
	logger      *slog.Logger

	lastError string       // the error of the last check, kept so that it is logged only once
	refusals  atomic.Value // holds a []diagnose.RefusedSecret
}

// watch checks the Secrets until ctx ends. It waits longer after a failure, because the broker logs each failed attempt.
func (w *secretWatcher) watch(ctx context.Context) {
	pause := checkInterval
	for {
		if err := async.Sleep(ctx, pause); err != nil {
			return
		}
		w.check(ctx)
		pause = checkInterval
		if w.lastError != "" {
			pause = retryInterval
		}
	}
}

// check applies what has changed. The next call repeats what has failed.
func (w *secretWatcher) check(ctx context.Context) {
	var tlsErr, usersErr error
	if w.pod.Spec.TLS {
		tlsErr = w.renewCertificate(ctx)
	}
	if w.pod.Spec.SCRAM {
		usersErr = w.users.update(ctx)
	}
	w.refusals.Store(w.describe(tlsErr, usersErr))
	if err := errors.Join(tlsErr, usersErr); err == nil {
		w.lastError = ""
	} else if ctx.Err() == nil && err.Error() != w.lastError {
		w.lastError = err.Error()
		w.logger.Error("cannot apply a changed Secret", "err", err)
	}
}

// describe returns the refusals that "gracchus doctor" shows. Each identifies its Secret by the key in the Helm chart's values.
// Every client can read the refusals, so a fixed text replaces an error that might name a user.
func (w *secretWatcher) describe(tlsErr, usersErr error) (refusals []diagnose.RefusedSecret) {
	add := func(value, reason string) {
		refusals = append(refusals, diagnose.RefusedSecret{Pod: w.pod.Name, Value: value, Reason: reason})
	}
	if tlsErr != nil {
		add("tls.secret", tlsErr.Error())
	}
	if errors.Is(usersErr, errOwnPasswordChanged) {
		add("auth.secret", errOwnPasswordChanged.Error())
	} else if usersErr != nil {
		add("auth.secret", "a password is missing or malformed, or ZooKeeper has not stored a change, so removed users may still authenticate")
	}
	return refusals
}

// refused returns the Secrets that the last check could not apply.
func (w *secretWatcher) refused() []diagnose.RefusedSecret {
	refusals, _ := w.refusals.Load().([]diagnose.RefusedSecret)
	return refusals
}

// renewCertificate makes the broker use the Secret's certificate, if that has changed.
func (w *secretWatcher) renewCertificate(ctx context.Context) error {
	certificate, err := w.pod.ReadCertificate()
	if err != nil {
		return err
	}
	if certificate == w.certificate {
		return nil
	}
	// If the certificate's subject is what makes the brokers super users, a new subject would lock this broker out.
	if w.pod.Spec.SubjectIsSuperUser() && certificate.Subject != w.certificate.Subject {
		return fmt.Errorf("the new certificate is for %q, but the brokers have their rights as %q: "+
			"keep that subject, or upgrade with maintenance=true and then with maintenance=false. "+
			"If the other pods use the new subject already, delete only this pod", certificate.Subject, w.certificate.Subject)
	}
	if err := w.load(ctx, certificate); err != nil {
		// Restore the old certificate, because the commands in the pod read the same files, and some listeners may have switched
		// already. If this fails too, the next check tries again.
		_ = w.load(ctx, w.certificate)
		return err
	}
	w.certificate = certificate
	w.logger.Info("the broker uses the new certificate of the Secret")
	return nil
}

// load writes the certificate into the files of the key store and the trust store, and tells the broker to read them again.
func (w *secretWatcher) load(ctx context.Context, certificate podconfig.Certificate) error {
	if err := w.pod.Dirs.WriteStores(certificate); err != nil {
		return err
	}
	const noInput = ""
	_, err := w.run(ctx, noInput, "reload", w.pod.Dirs.ServerProperties())
	return err
}
