package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file applies the leader's fetch responses to a follower's logs.

// apply applies f.response to each partition. Afterwards it does the work that the partitions have queued: it syncs logs
// (f.unsynced), saves log start offsets (f.startMoved), resets logs (f.outOfRange), and objects to truncations (f.objections). The sync
// must come before the next request, because that request acknowledges the records.
func (f *fetcher) apply(ctx context.Context) error {
	f.objections = nil // a failed connection may have left some
	for i := range f.response.Topics {
		t := &f.response.Topics[i]
		target := fetchTarget{topicKey: topicKey{id: t.TopicID, topic: t.Topic}}
		for j := range t.Partitions {
			resp := &t.Partitions[j]
			target.partition = resp.Partition
			fp := f.byTarget[target]
			if fp == nil || !fp.inSession {
				continue // the fetcher no longer asks for this partition
			}
			f.applyOne(ctx, fp, resp)
		}
	}
	clear(f.response.Topics) // otherwise they would keep a large buffer alive while the partitions are idle
	f.hold.Release()
	f.sync()
	f.saveStarts()
	if err := f.handleOutOfRange(ctx); err != nil {
		return err
	}
	if err := f.sendObjections(ctx); err != nil {
		return err
	}
	return f.checkDoubts(ctx)
}

// applyOne applies the response for one partition.
func (f *fetcher) applyOne(ctx context.Context, fp *fetchedPartition, resp *kmsg.FetchResponseTopicPartition) {
	switch err := kerr.ErrorForCode(resp.ErrorCode); err {
	case nil:
		f.applyData(fp, resp)
	case kerr.OffsetOutOfRange:
		f.outOfRange = append(f.outOfRange, fp)
	case kerr.OffsetMovedToTieredStorage:
		f.beginRemoteStart(ctx, fp) // the log will continue after the records that are in tiered storage
	case kerr.UnknownLeaderEpoch: // the leader has not heard of its election yet
		f.delayUntilLeaderReady(fp)
	default:
		// The broker is not the leader yet or not any more, or one side does not know the topic
		// yet. A request of the controller will change that.
		f.logger.Debug("the leader returned an error for a partition",
			"partition", fp.partition.tp.String(), "epoch", fp.sentPosition.leaderEpoch, "err", err)
		f.delay(fp)
	}
}

// applyData applies a response without an error: it appends the records, or truncates a diverging log.
func (f *fetcher) applyData(fp *fetchedPartition, resp *kmsg.FetchResponseTopicPartition) {
	if d := resp.DivergingEpoch; d.Epoch >= 0 {
		f.truncateDiverging(fp, Divergence{d.Epoch, d.EndOffset})
		return
	}
	fp.isOverruled = false                          // the leader has accepted the fetch, so the follower may object again
	lagBefore := fp.partition.replicator.lag.Load() // how many committed records the log lacked before this response
	if err := f.appendRecords(fp, resp); err != nil {
		f.handleResult(fp, err)
		return
	}
	if check := f.inDoubt[fp]; check != nil {
		check.logsMatch = true // the leader has accepted the fetch
	}
	bytes := len(resp.RecordBatches)
	wasCatchingUp := fp.catchingUp
	if wasCatchingUp {
		f.backlogs.addProgress(fp, bytes, lagBefore)
	}
	f.handleResult(fp, nil)
	if !wasCatchingUp && bytes > 0 {
		// maybeBeginCatchUp may take the partition out of the session. So it must follow handleResult, which adds partitions to it.
		f.maybeBeginCatchUp(fp, bytes, lagBefore)
	}
}

// truncateDiverging truncates a log that diverges from the leader's. d is the leader's report of the divergence.
func (f *fetcher) truncateDiverging(fp *fetchedPartition, d Divergence) {
	if f.objects(fp, divergingOffset(fp.role.log, d)) {
		f.watchDoubt(fp) // the follower has objected, so a log in doubt must be compared anew
		return
	}
	err := fp.partition.replicator.applyDivergence(fp.role, d)
	if end := fp.role.log.EndOffset(); end < fp.sentPosition.offset {
		f.logger.Info("truncated the log: the leader does not have these records",
			"partition", fp.partition.tp.String(), "records", fp.sentPosition.offset-end, "from", end,
			"lastEpoch", fp.sentPosition.lastEpoch, "leaderEpoch", d.Epoch, "leaderEnd", d.EndOffset)
	}
	f.watchDoubt(fp) // a log in doubt must be compared with the leader's again
	f.handleResult(fp, fp.checkProgress(err))
}

// appendRecords writes the records and offsets of a response to the log, and counts the records for the replication throttle.
func (f *fetcher) appendRecords(fp *fetchedPartition, resp *kmsg.FetchResponseTopicPartition) error {
	now := time.Now()
	// This is true if this broker's disk has long been full, and the leader can commit nothing without this follower.
	// applyFetched may then use the disk's reserved space.
	blocksCommits := fp.fullDisk.blocksCommits(fp.sentPosition.offset, resp.HighWatermark, fp.partition.shared.lagMax, now)
	err := fp.partition.replicator.applyFetched(fp.role, fp.sentPosition.offset, fetchedData{
		records:       resp.RecordBatches,
		highWatermark: resp.HighWatermark,
		logStart:      resp.LogStartOffset,
		blocksCommits: blocksCommits,
		hold:          &f.hold,
	})
	f.updateLagging(fp)
	if len(resp.RecordBatches) == 0 {
		return err
	}
	fp.fullDisk.noteAppend(err, now)
	err = fp.checkProgress(err)
	if throttle := f.pool.throttles.Follower; throttle.Limited() && fp.partition.replicator.throttled(fp.role) {
		throttle.Record(len(resp.RecordBatches), time.Now())
	}
	return err
}

// checkProgress returns err, the result of applying a response. It turns a success into an error if the follower's position,
// which is its offsets and last epoch, has not changed. Otherwise the follower would repeat the same request in a busy loop.
func (fp *fetchedPartition) checkProgress(err error) error {
	if err == nil && fp.role.position() == fp.sentPosition {
		err = fmt.Errorf("the leader's response does not change the fetch position %+v", fp.sentPosition)
	}
	return err
}

// handleResult takes the result of changing a partition's log. After a success it prepares the next request. After a
// failure it leaves the partition out of the requests for a while.
func (f *fetcher) handleResult(fp *fetchedPartition, err error) {
	offsetsApplied := err == nil || vfs.IsNoSpace(err) // a log on a full disk still takes the leader's log start offset
	if offsetsApplied && fp.role.log.StartOffset() > fp.sentPosition.start {
		f.startMoved = append(f.startMoved, fp.partition.tp)
	}
	switch {
	case err == nil:
		fp.failures = 0
		if fp.partition.replicator.failing.Load() { // the load avoids a write in the common case
			fp.partition.replicator.failing.Store(false)
		}
		if fp.role.needsSync() {
			f.unsynced = append(f.unsynced, fp)
		}
		if fp.role.position() != fp.sentPosition {
			f.session.add(fp) // the next request tells the leader the new position
		}
	case errors.Is(err, errNotFollowing):
		// The role or the log's end has changed since the request. That is no failure. If there is a new role, the fetcher will get it.
		f.session.add(fp)
	default:
		level := slog.LevelDebug
		if fp.failures == 0 { // only the first failure is a warning, because the partition may fail again and again
			level = slog.LevelWarn
		}
		fp.partition.replicator.failing.Store(true)
		f.logger.Log(context.Background(), level, "cannot copy a partition; it will be tried again",
			"partition", fp.partition.tp.String(), "err", err)
		f.delay(fp)
	}
}

// saveStarts makes the new log start offsets durable, with one write for the whole response. It
// runs before the next request, which tells the leader that the records are deleted here, too.
func (f *fetcher) saveStarts() {
	if len(f.startMoved) == 0 {
		return
	}
	for i, err := range f.pool.saveLogStarts(f.startMoved) {
		if err != nil { // the directory has failed or is full, which is logged and handled elsewhere
			f.logger.Debug("cannot save a log start offset", "partition", f.startMoved[i].String(), "err", err)
		}
	}
	clear(f.startMoved)
	f.startMoved = f.startMoved[:0]
}

// sync waits until the new records are on the disk. It first requests all syncs, so that they overlap.
func (f *fetcher) sync() {
	for _, fp := range f.unsynced {
		fp.role.log.Durability.Request()
	}
	for _, fp := range f.unsynced {
		if err := fp.role.log.Durability.Await(fp.role.log.EndOffset()); err != nil {
			f.handleResult(fp, err)
		}
	}
	clear(f.unsynced)
	f.unsynced = f.unsynced[:0]
}
