package relay

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// errHeld is why a partition is paused after a restore. With outdated routes, records would miss their targets,
// and then be deleted.
var errHeld = errors.New("the topic waits for a decision after a restore, see gracchus restore --pending")

func (w *worker) held() bool {
	log, err := w.leadership.Log()
	return err == nil && relayconfig.IsHeld(log.Config().Relay)
}

// awaitRelease returns when the topic is not held, or with the error of ctx.
func (w *worker) awaitRelease(ctx context.Context) error {
	for logged := false; w.held(); logged = true {
		if !logged {
			w.gauge.stop(errHeld)
			w.logger.Warn("the relay partition is paused; it accepts records, and passes none on", "err", errHeld)
		}
		if err := async.Wait(ctx, w.changed); err != nil {
			return err
		}
	}
	return nil
}

// markLog lets a restore recognize the log as a relay's, also if it has no records.
func (w *worker) markLog() {
	log, err := w.leadership.Log()
	if err != nil || !relayconfig.Enabled(log.Config().Relay) {
		return
	}
	err = log.Mark(relayconfig.LogMark)
	if _, ended := w.leadership.Log(); err != nil && ended == nil {
		w.logger.Warn("cannot mark the log of a relay partition; a restore may take it for an ordinary one", "err", err)
	}
}
