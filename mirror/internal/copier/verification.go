package copier

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/mirror/internal/verify"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

const (
	verifyBytes = 1 << 20 // the size of one read
	verifyKeys  = 1 << 19 // how many differing keys one pass may hold in memory
	// catchUpTimeout limits how long a verification waits for its partition to catch up. The other partitions wait meanwhile.
	catchUpTimeout = 30 * time.Second
)

// verification checks that a compacted copy lacks no tombstone or transaction marker of the source. The algorithm is in
// verify.Check, for which the methods of this type read both logs. The copying goes on meanwhile.
type verification struct {
	*verifier
	ctx         context.Context
	p           *Partition
	log         *commitlog.Log
	conn        *source.Conn
	sourceEpoch int32
	buffer      []byte
}

// run makes one comparison, after all records that the copy has now are committed. The error wraps verify.ErrStale if the copy
// is wrong. gaps describes the gaps in the offsets that may have had a tombstone or a marker. It also knows at which offsets the
// fetch responses with those gaps began. A transaction that was open at such an offset may have lost its marker.
func (v *verification) run(gaps doubtfulGaps) error {
	end := v.log.EndOffset()
	if err := v.awaitCommit(end); err != nil {
		return err
	}
	logs, err := v.conn.Logs(v.ctx, map[protocol.TopicPartition]source.LogQuery{v.p.name: source.QueryAtEpoch(v.sourceEpoch)})
	if err != nil {
		return err
	}
	theirs := logs[v.p.name]
	if theirs.Err != nil {
		return theirs.Err
	}
	check := verify.Check{
		ReadCopy:           v.readCopy,
		ReadSource:         v.readSource,
		Aborted:            v.log.Reader.AbortedTransactions,
		CatchUp:            v.catchUp,
		DoubtfulResponseIn: gaps.hasResponseStartIn,
		Start:              v.log.StartOffset(),
		Stable:             v.log.LastStableOffset(),
		End:                end,
		SourceStart:        theirs.Start,
		MaxMessageBytes:    v.log.Config().MaxMessageBytes,
		MaxKeys:            verifyKeys,
	}
	if !v.copier.ownRetention.Load() {
		// The mirror has no retention of its own, and deletes what the source has deleted. Earlier records therefore do not matter.
		check.Start = max(check.Start, theirs.Start)
	}
	result := check.Run()
	// Trust the result only if the connection leads to the right topic. Another cluster or topic may have taken its place.
	if _, err := v.p.leaderOfOriginal(v.ctx, v.conn.Metadata); err != nil {
		return err
	}
	return result
}

// readCopy reads batches from the copy. They are valid until the next call.
func (v *verification) readCopy(offset int64) ([]byte, error) {
	if v.p.closed.Load() {
		return nil, errors.New("the copy has ended")
	}
	const minOneBatch = true
	r, err := v.log.Reader.Read(offset, verifyBytes, v.log.EndOffset(), minOneBatch)
	if err != nil {
		return nil, err
	}
	defer r.Release()
	v.giveWay(v.ctx, r.Len)
	v.buffer, err = r.AppendTo(v.buffer[:0])
	return v.buffer, err
}

// readSource fetches batches from the source. It obeys this broker's rate limit and the source's quota.
func (v *verification) readSource(offset int64) ([]byte, error) {
	for {
		maxBytes, rateWait := v.copier.Rate.Next(time.Now(), minFetchBytes, verifyBytes)
		if rateWait != 0 {
			if err := async.Sleep(v.ctx, rateWait); err != nil {
				return nil, err
			}
			continue
		}
		records, throttle, err := v.fetch(offset, int32(maxBytes))
		if err != nil {
			return nil, err
		}
		if err := async.Sleep(v.ctx, throttle); err != nil {
			return nil, err
		}
		emptiedByQuota := throttle != 0 && len(records) == 0
		if !emptiedByQuota {
			return records, nil
		}
	}
}

// fetch sends one Fetch request to the source. throttle is the pause that the source's quota demands.
func (v *verification) fetch(offset int64, maxBytes int32) (records []byte, throttle time.Duration, _ error) {
	query := batchQueries{v.p.name: {offset: offset, leaderEpoch: v.sourceEpoch}}
	resp, err := v.conn.Fetch(v.ctx, query.request(maxBytes, maxBytes))
	if err != nil {
		return nil, 0, err
	}
	code := resp.ErrorCode
	if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
		code = resp.Topics[0].Partitions[0].ErrorCode
		records = resp.Topics[0].Partitions[0].RecordBatches
	}
	if v.copier.Rate.Limited() {
		v.copier.Rate.Record(len(records), time.Now())
	}
	return records, throttleOf(resp), source.ErrorForCode(code)
}

// catchUp waits until all records that the source has now are copied and committed here. It returns the copy's last stable offset.
func (v *verification) catchUp() (int64, error) {
	began := time.Now()
	if err := v.await(func() bool { return v.p.progress.lastCaughtUpAt().After(began) }); err != nil {
		return 0, err
	}
	err := v.awaitCommit(v.log.EndOffset())
	return v.log.LastStableOffset(), err
}

func (v *verification) awaitCommit(end int64) error {
	return v.await(func() bool { return v.log.HighWatermark() >= end })
}

// await polls until done returns true, for at most catchUpTimeout.
func (v *verification) await(done func() bool) error {
	for began := time.Now(); !done(); {
		if time.Since(began) > catchUpTimeout || v.p.closed.Load() {
			return errors.New("the copy or its followers do not catch up")
		}
		if err := async.Sleep(v.ctx, verifyPause); err != nil {
			return err
		}
	}
	return nil
}
