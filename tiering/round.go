package tiering

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// errLocalLog marks the errors that come from the local log, as opposed to those from the remote store.
var errLocalLog = errors.New("the local log")

// localError marks an error of the log. It returns nil for nil.
func localError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errLocalLog, err)
}

// round has what one round of a task needs (see task.runRound). The next round may have another log or table.
type round struct {
	role         role
	log          *commitlog.Log
	table        *remote.Table
	segmentStore *segmentStore
	replicas     *replica.Replicas
	lateUploads  lateUploads // abandoned uploads that the store may still complete, and that must then be deleted again
	// applyRetentionDuring calls wait and returns its error. It keeps applying retention meanwhile, because an upload can
	// wait for hours until the limits on concurrent uploads and on their rate let it start.
	applyRetentionDuring func(ctx context.Context, wait func(context.Context) error) error
}

// updateUploaded tells the log up to which offset the remote store has its records, so that local retention may delete them.
func (r *round) updateUploaded() {
	lineage := r.log.Tier.Lineage()
	uploaded := r.table.Uploaded(lineage, r.log.LocalStartOffset())
	epoch, _ := lineage.EpochAt(uploaded)
	r.log.Tier.SetUploaded(uploaded, epoch)
}

// raiseStart raises a leader's log start offset, but not above the high watermark. reason goes into the log message.
func (r *round) raiseStart(offset int64, reason string) error {
	old := r.log.StartOffset()
	offset = min(offset, r.log.HighWatermark())
	if offset <= old {
		return nil
	}
	if err := r.role.leadership.MoveLogStart(offset); err != nil {
		return localError(err)
	}
	r.segmentStore.logger.Info("raised the start of a tiered log",
		"partition", r.role.id.TopicPartition.String(), "from", old, "to", offset, "reason", reason)
	return nil
}

// saveStart makes the log start offset durable, which must happen before remote segments below it are deleted. It returns an
// error if the role has ended, even if the offset was saved.
func (r *round) saveStart() error {
	_, roleErr := r.role.currentLog()
	saveErrs := r.replicas.SaveLogStarts([]protocol.TopicPartition{r.role.id.TopicPartition})
	return localError(errors.Join(roleErr, saveErrs[0]))
}
