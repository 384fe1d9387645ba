package offline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ReviewRestore records the operator's decisions about topics that were restored from a backup, and returns the topics that
// still wait for a decision. confirm has the topics whose restored settings the operator accepts. ReviewRestore works
// whether or not the brokers are running.
//
// discard has the topics whose stray logs (package review) the operator gives up. Each broker deletes the stray logs that it has
// reported for these topics, at once or at its next start. The topics and their other logs stay.
func ReviewRestore(
	ctx context.Context, settings *config.Settings, confirm, discard []string, logger *slog.Logger,
) (pending []diagnose.PendingTopic, err error) {
	a, err := openAccess(ctx, settings, storeRequired, logger, raiseInFlight)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return nil, err
	}
	const createIfMissing = false
	id, err := zkmeta.New(a.session).Cluster.ID(ctx, createIfMissing)
	if err != nil {
		return nil, err
	}
	if id == "" {
		return nil, fmt.Errorf("%w in %s", backup.ErrNoCluster, a.place)
	}
	if len(confirm) > 0 {
		if err := review.Confirm(ctx, a.session, confirm); err != nil {
			return nil, err
		}
	}
	if len(discard) > 0 {
		if err := review.Discard(ctx, a.session, discard); err != nil {
			return nil, err
		}
	}
	s, err := review.Read(ctx, a.session)
	if err != nil {
		return nil, err
	}
	return s.Pending(), nil
}
