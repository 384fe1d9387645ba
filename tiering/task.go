package tiering

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	loadTimeout = 30 * time.Second // loading the list of remote segments counts as failed after this time
	// stepTime limits how long a round keeps uploading, and how long it keeps deleting, so that neither holds up the other.
	stepTime    = 10 * time.Second
	minBackoff  = 500 * time.Millisecond
	minInterval = 10 * time.Millisecond
)

// role says whether this broker leads or follows a partition.
type role struct {
	id         remote.Partition
	partition  *replica.Partition
	leads      bool
	leadership replica.Leadership // only for a leader
}

// currentLog returns the partition's log, or an error if the role has ended.
func (r role) currentLog() (*commitlog.Log, error) {
	if r.leads {
		return r.leadership.Log()
	}
	return r.partition.Log()
}

// task does the tiering work of one partition, for as long as this broker keeps its role. It works in rounds; see runRound.
type task struct {
	role
	segmentStore  *segmentStore
	replicas      *replica.Replicas
	wake          chan struct{}
	ctx           context.Context
	cancel        context.CancelFunc
	began         time.Time
	hasReconciled atomic.Bool // a leader's round has compared the log with the table; until then the status says "loading"
	failures      failures    // the operations that fail at present
	expirer       expirer

	// Only the task's goroutine uses these.
	syncedTable *remote.Table // the table, once the catalog has read all metadata that was written before this role began
	continuer   continuer     // lets a leader with a lost log continue after the remote records
	storedEnd   int64         // where the records in the store end, if a short log has searched it without the table
	reconciler  reconciler    // finds and fills the missing ranges of the table
	uploader    uploader
	lateUploads lateUploads // failed uploads whose objects may still arrive in the store after their deletion
}

func newTask(partitionRole role, segments *segmentStore, replicas *replica.Replicas, w *warnings) *task {
	t := &task{
		role:         partitionRole,
		segmentStore: segments,
		replicas:     replicas,
		wake:         make(chan struct{}, 1),
		began:        time.Now(),
		lateUploads:  lateUploads{},
	}
	t.failures.init(w, slog.String("partition", partitionRole.id.TopicPartition.String()))
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// run does rounds until the role or the manager ends.
func (t *task) run(managerCtx context.Context) {
	stop := context.AfterFunc(managerCtx, t.cancel)
	defer stop()
	failedRounds := 0
	for t.ctx.Err() == nil {
		pause := t.interval()
		more := t.runRound(t.ctx)
		switch {
		case more:
			continue
		case t.failures.any(): // retry sooner than usual; the pause grows with each failed round, up to the usual interval
			failedRounds++
			pause = backoff.Policy{First: minBackoff, Max: pause}.After(failedRounds)
		default:
			failedRounds = 0
		}
		sleep(t.ctx, pause, t.wake)
	}
}

// interval returns the pause between two rounds.
func (t *task) interval() time.Duration {
	s := t.segmentStore.settings()
	if s.UploadAfter > 0 { // a segment of this age is due for its upload, so check at least twice in that time
		return max(min(s.TaskInterval, s.UploadAfter/2), minInterval)
	}
	return max(s.TaskInterval, minInterval)
}

func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
	}
}

// runRound does one round: it loads the table, and compares it with the log. A leader then uploads segments and applies
// retention. The result more is true if the next round is due at once.
func (t *task) runRound(ctx context.Context) (more bool) {
	r, loadErr := t.beginRound(ctx)
	// A replica whose log was lost starts with an empty log, and does not know the partition's end. A follower learns the end from
	// its leader, but a leader must first look in the remote store.
	if t.leads && t.partition.EndUnknown() {
		return t.continueLostLog(ctx, r, loadErr) // after a success, the usual work follows at once
	}
	if loadErr != nil {
		t.report(tierstatus.Load, loadErr)
		return false
	}
	t.report(tierstatus.Load, t.compareWithTable(ctx, r))
	if !t.leads {
		return false
	}
	t.hasReconciled.Store(true)
	if r.log.Tier.LacksEpochs() { // an upload needs all leader epochs of the log
		return false
	}
	moreUploads, err := t.uploader.run(ctx, r)
	t.report(tierstatus.Upload, err)
	moreDeletions := t.expire(ctx, r)
	return moreDeletions || moreUploads
}

// continueLostLog lets the log continue after the remote records. If the round could not begin, the status shows loadErr as the
// failure of this step.
func (t *task) continueLostLog(ctx context.Context, r *round, loadErr error) (ok bool) {
	err := loadErr
	if log, _ := t.currentLog(); log != nil && log.Tier.IsShort() {
		err = t.continueShortLog(ctx, r, loadErr)
	} else if err == nil {
		err = t.continuer.run(ctx, r)
	}
	t.report(tierstatus.Continue, err)
	return err == nil
}

// compareWithTable tells the log which of its records are uploaded, and restores what the log or the table has lost.
func (t *task) compareWithTable(ctx context.Context, r *round) error {
	// Remote records are found by their leader epochs, so the log needs an epoch for each of its offsets.
	epochsErr := localError(r.log.Tier.CompleteEpochs())
	r.updateUploaded()
	if t.leads {
		return errors.Join(epochsErr, t.reconciler.run(ctx, r))
	}
	return errors.Join(epochsErr, restoreEpochs(ctx, r))
}

// expire applies retention. The result more is true if stepTime was over before all work was done.
func (t *task) expire(ctx context.Context, r *round) (more bool) {
	if !t.reconciler.allowsRetention() { // with an incomplete table, retention would give up records that are still in the store
		return false
	}
	sparedSegment := t.uploader.failedUpload // the uploader deletes this segment itself
	more, err := t.expirer.run(ctx, r, sparedSegment)
	t.report(tierstatus.Delete, err)
	return more
}

// expireWhileWaiting applies retention periodically while wait runs, and returns the error of wait. The uploader needs that because an
// upload can wait hours for its turn or for the quota. Retention is skipped if the round's log or table has been replaced, as after a
// move between log directories or a loss of metadata.
func (t *task) expireWhileWaiting(ctx context.Context, r *round, wait func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- wait(ctx) }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(t.interval()):
			if log, _ := t.currentLog(); log == r.log && t.segmentStore.catalog.Loaded(t.id) == r.table {
				t.expire(ctx, r)
			}
		}
	}
}

// beginRound returns the log and the table that a round works on. In the first round, and if the catalog has replaced the table,
// it waits until the table is up to date. The reconciler then starts afresh.
func (t *task) beginRound(ctx context.Context) (*round, error) {
	if table := t.segmentStore.catalog.Loaded(t.id); table == nil || table != t.syncedTable {
		ctx, cancel := context.WithTimeout(ctx, loadTimeout)
		defer cancel()
		table, err := t.segmentStore.catalog.Sync(ctx, t.id)
		if err != nil {
			return nil, err
		}
		t.syncedTable = table
		t.reconciler = reconciler{}
	}
	log, err := t.currentLog()
	r := &round{
		role:         t.role,
		log:          log,
		table:        t.syncedTable,
		segmentStore: t.segmentStore,
		replicas:     t.replicas,
		lateUploads:  t.lateUploads,
	}
	// Let the uploader, which cannot reach the task, apply retention while an upload waits.
	r.applyRetentionDuring = func(ctx context.Context, wait func(context.Context) error) error {
		return t.expireWhileWaiting(ctx, r, wait)
	}
	return r, err
}

// report shows the result of a step in the partition's status. It ignores the result if the role or the task has ended.
func (t *task) report(operation string, err error) {
	_, roleErr := t.currentLog()
	if roleErr == nil && t.ctx.Err() == nil {
		t.failures.set(operation, err)
	}
}
