package kubernetes

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

const (
	checkInterval = 5 * time.Second
	retryInterval = time.Minute
)

// secretWatcher applies changes of the mounted Secrets to the running broker. One goroutine uses it.
type secretWatcher struct {
	pod         podconfig.Pod
	certificate podconfig.Certificate // the one that the broker uses
	users       *secretUsers
	run         runner
	logger      *slog.Logger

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
		err = errors.Join(err, w.users.update(ctx))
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
	if err != nil || certificate == w.certificate {
		return err
	}
	if err := w.pod.Dirs.WriteKeyStore(certificate); err != nil {
		return err
	}
	if _, err := w.run(ctx, "", "reload", w.pod.Dirs.ServerProperties()); err != nil {
		return err
	}
	w.certificate = certificate
	w.logger.Info("the broker uses the new certificate of the Secret")
	return nil
}
