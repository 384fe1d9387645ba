package replica

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file handles OFFSET_OUT_OF_RANGE in the response to a follower's fetch.

// handleOutOfRange resets the partitions whose logs end outside of the leader's log. It sends
// requests on the same connection, which reuse the buffer of the response. So it is called
// after the response has been written to the logs. An error means that the connection has failed.
func (f *fetcher) handleOutOfRange(ctx context.Context) error {
	defer func() {
		clear(f.outOfRange)
		f.outOfRange = f.outOfRange[:0]
	}()
	for _, fp := range f.outOfRange {
		if err := f.resetOffset(ctx, fp); err != nil {
			return err
		}
	}
	return nil
}

// resetOffset brings a log's end offset back into the leader's range. If it is above the leader's end offset, the log is truncated.
// If it is below the leader's start offset, the log starts over there. Only a failed connection is returned as an error.
func (f *fetcher) resetOffset(ctx context.Context, fp *fetchedPartition) error {
	end, err := f.leaderOffset(ctx, fp, Latest)
	start := int64(0)
	if err == nil && end >= fp.sentPosition.offset { // a truncation does not need the leader's start offset
		start, err = f.leaderOffset(ctx, fp, Earliest)
	}
	if err != nil {
		if f.conn.IsClosed() {
			return err
		}
		f.handleResult(fp, err) // the leader has refused only this partition, so it is delayed
		return nil
	}
	if end < fp.sentPosition.offset && f.objects(fp, end) {
		f.watchDoubt(fp) // the follower has objected, so a log in doubt must be compared anew
		return nil
	}
	f.logger.Info("the log ends outside of the leader's log",
		"partition", fp.partition.tp.String(), "end", fp.sentPosition.offset, "leaderStart", start, "leaderEnd", end)
	err = fp.partition.replicator.applyOffsetReset(fp.role, start, end)
	f.handleResult(fp, fp.checkProgress(err))
	f.watchDoubt(fp) // the comparison of a log in doubt with the leader's log starts over
	return nil
}

// leaderOffset asks the leader for its log start offset (timestamp is Earliest) or its log end offset (Latest).
func (f *fetcher) leaderOffset(ctx context.Context, fp *fetchedPartition, timestamp int64) (int64, error) {
	req := listOffsetRequest(f.pool.broker, fp.partition.tp, fp.role.leaderEpoch, timestamp)
	resp := kmsg.NewPtrListOffsetsResponse()
	resp.Version = req.Version
	const extraTime = 0 // unlike a fetch, this request does not wait at the leader
	if err := f.conn.RoundTrip(ctx, req, resp, extraTime); err != nil {
		f.conn.Close()
		return -1, err
	}
	offset, _, err := listedOffset(resp)
	return offset, err
}
