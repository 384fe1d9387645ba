package dynconfig

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// reencrypt is for a change of password.encoder.secret. It encrypts the broker's passwords in ZooKeeper with the new secret.
// It tries again after each error. The write needs a controller, so ErrNoController is expected for a while, and is not logged.
func (w *Watcher) reencrypt(ctx context.Context) {
	entity := zkmeta.BrokerConfig(w.cfg.BrokerID)
	for {
		changed, err := w.tryReencrypt(ctx, entity)
		if err == nil {
			if changed {
				w.cfg.Logger.Info("the passwords in ZooKeeper are encrypted with password.encoder.secret now; " +
					"password.encoder.old.secret is no longer needed")
			}
			return
		}
		if ctx.Err() != nil {
			return
		}
		if !errors.Is(err, zkmeta.ErrNoController) {
			w.cfg.Logger.Error("cannot encrypt the passwords in ZooKeeper with the new secret", "err", err, "retry_in", retryAfter)
		}
		if async.Sleep(ctx, retryAfter) != nil {
			return
		}
	}
}

// tryReencrypt is one attempt of reencrypt. changed is false if no password needs the new secret.
func (w *Watcher) tryReencrypt(ctx context.Context, entity zkmeta.ConfigEntity) (changed bool, err error) {
	stored, err := w.zk.Get(ctx, entity)
	if err != nil {
		return false, err
	}
	changed, err = w.settings.Reencrypt(stored) // only a trial, which shows whether a write is needed
	if err != nil {
		return false, err
	}
	if !changed {
		return false, nil
	}
	err = w.zk.Update(ctx, entity, func(values map[string]string) error {
		_, err := w.settings.Reencrypt(values)
		return err
	})
	return true, err
}
