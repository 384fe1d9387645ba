package relay

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// After a restore of the cluster's metadata, a relay topic can be "held": its partitions accept records, but pass none on until
// an operator decides. The reason is that the restored routes may be outdated. Records would then miss their targets and be
// deleted.

// errHeld is the reason that a held partition reports for its pause.
var errHeld = errors.New("the topic waits for a decision after a restore, see gracchus restore --pending")

// held reports whether the topic's settings say that it is held. It is false once this broker's leadership has ended.
func (w *worker) held() bool {
	log, err := w.leadership.Log()
	return err == nil && relayconfig.IsHeld(log.Config().Relay)
}

// awaitRelease returns when the topic is not held, or with the error of ctx.
func (w *worker) awaitRelease(ctx context.Context) error {
	if !w.held() {
		return nil
	}
	w.gauge.stop(errHeld) // reports now show the partition as paused
	w.logger.Warn("the relay partition is paused; it accepts records, and passes none on", "err", errHeld)
	for {
		if err := async.Wait(ctx, w.changed); err != nil {
			return err
		}
		if !w.held() {
			return nil
		}
	}
}

// markLog creates an empty file in the log's directory, so that a restore recognizes the log as a relay's even if it has no
// records.
func (w *worker) markLog() {
	log, err := w.leadership.Log()
	if err != nil || !relayconfig.Enabled(log.Config().Relay) {
		return
	}
	err = log.Mark(relayconfig.LogMark)
	_, leadershipErr := w.leadership.Log() // a failure is worth a warning only if this broker still leads
	if err != nil && leadershipErr == nil {
		w.logger.Warn("cannot mark the log of a relay partition; a restore may take it for an ordinary one", "err", err)
	}
}
