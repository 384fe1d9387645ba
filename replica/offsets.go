package replica

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file serves ListOffsets and OffsetForLeaderEpoch. Each request loads the role once, and checks that the role allows the
// request.

// Special timestamps in ListOffsets.
const (
	Latest                int64 = -1
	Earliest              int64 = -2
	MaxTimestamp          int64 = -3 // the record with the greatest timestamp (KIP-734)
	EarliestLocal         int64 = -4 // the local start offset (KIP-405)
	LatestTiered          int64 = -5 // the highest offset in tiered storage (KIP-1005)
	EarliestPendingUpload int64 = -6 // the first offset that is not in tiered storage yet (KIP-1023)
)

// ListOffsetsRequest is one partition of a ListOffsets request.
type ListOffsetsRequest struct {
	Timestamp          int64 // milliseconds, or one of the constants above
	CurrentLeaderEpoch int32 // NoEpoch if the request has none
	// Client is true for consumers, which see only committed records, and false for brokers.
	Client        bool
	ReadCommitted bool // clients only
	HidesLastGap  bool // clients only; see ReadRequest
	// FollowerAllowed also allows a response if this broker does not lead.
	FollowerAllowed bool
}

// ListedOffset is the response. In a mirror's copy, withSourceEpoch gives clients the source's leader epoch in it. Offset and timestamp
// are −1 if there is no such record. The epoch is −1 if it is unknown.
type ListedOffset struct {
	Offset, Timestamp int64
	LeaderEpoch       int32
}

var noListedOffset = ListedOffset{Offset: -1, Timestamp: -1, LeaderEpoch: -1}

// ListOffsets finds an offset by timestamp. If the search needs tiered storage, it returns ErrDownloading, and the caller must
// use SearchOffsets instead. Other errors say that the role does not allow the request, that a new leader does not know yet
// what is committed (kerr.OffsetNotAvailable), or that the disk has failed (kerr.KafkaStorageError).
func (p *Partition) ListOffsets(req ListOffsetsRequest) (ListedOffset, error) {
	return p.listOffsets(req, func(log TieredLog, upTo int64) (ListedOffset, error) {
		const fromStart = 0
		return log.localOffsetForTimestamp(req.Timestamp, fromStart, upTo)
	})
}

// SearchOffsets is ListOffsets, but waits for tiered storage. Its errors can also wrap that of ctx, or ErrNotLoaded if tiered
// storage fails.
func (p *Partition) SearchOffsets(ctx context.Context, req ListOffsetsRequest) (ListedOffset, error) {
	return p.listOffsets(req, func(log TieredLog, upTo int64) (ListedOffset, error) {
		return log.offsetForTimestamp(ctx, req.Timestamp, upTo)
	})
}

// timestampSearch finds the first record at or after the request's timestamp, below the offset upTo.
type timestampSearch func(log TieredLog, upTo int64) (ListedOffset, error)

// visibleLog says how much of a log the sender of a request may see.
type visibleLog struct {
	end int64
	// errLagging is set if end may be too low. A new leader's high watermark may be below one that the old leader has shown to
	// clients, until it reaches the offset at which the new epoch began.
	errLagging error
}

func (r *role) visibleTo(tp protocol.TopicPartition, req ListOffsetsRequest) visibleLog {
	if !req.Client {
		return visibleLog{end: r.log.EndOffset()}
	}
	hw := r.log.HighWatermark()
	visible := visibleLog{end: hw}
	if req.ReadCommitted {
		visible.end = r.log.LastStableOffset()
	}
	if req.HidesLastGap {
		visible.end = r.log.TrimBlanks(visible.end)
	}
	if r.epochStart > hw {
		visible.errLagging = fmt.Errorf("%v: high watermark %d is below %d, where leader epoch %d began: %w",
			tp, hw, r.epochStart, r.leaderEpoch, kerr.OffsetNotAvailable)
	}
	return visible
}

func (p *Partition) listOffsets(req ListOffsetsRequest, search timestampSearch) (ListedOffset, error) {
	r := p.roleState.Load()
	if err := r.checkRequest(p.tp, !req.FollowerAllowed, req.CurrentLeaderEpoch); err != nil {
		return noListedOffset, err
	}
	log := r.log
	visible := r.visibleTo(p.tp, req)
	switch req.Timestamp {
	case Latest:
		if visible.errLagging != nil {
			return noListedOffset, visible.errLagging
		}
		return r.withSourceEpoch(req, ListedOffset{Offset: visible.end, Timestamp: -1, LeaderEpoch: r.leaderEpoch}), nil
	case Earliest:
		return r.withSourceEpoch(req, withEpoch(log, log.StartOffset())), nil
	case EarliestLocal:
		return withEpoch(log, log.LocalStartOffset()), nil
	case LatestTiered:
		if lacksRemoteSegmentList := log.Tier.Enabled() && firstNotUploaded(log) < 0; lacksRemoteSegmentList {
			return noListedOffset, fmt.Errorf("%v: the list of remote segments is not loaded: %w", p.tp, ErrNotLoaded)
		}
		return withEpoch(log, log.Tier.Uploaded()), nil
	case EarliestPendingUpload:
		return withEpoch(log, firstNotUploaded(log)), nil
	}
	return p.searchOnDisk(log, req.Timestamp, visible, search)
}

// searchOnDisk serves MaxTimestamp and ordinary timestamps. It fails at once if the disk is known to hang.
func (p *Partition) searchOnDisk(log *commitlog.Log, timestamp int64, visible visibleLog, search timestampSearch) (ListedOffset, error) {
	if err := p.roleState.checkDisk(log); err != nil {
		return noListedOffset, err
	}
	var found ListedOffset
	var err error
	if timestamp == MaxTimestamp {
		found.Offset, found.Timestamp, found.LeaderEpoch, err = log.Reader.MaxTimestampOffset()
	} else {
		found, err = search(p.Tiered(log), visible.end)
	}
	switch {
	case err != nil:
		return noListedOffset, p.roleState.translateLogError(err)
	case found.Offset >= 0 && found.Offset < visible.end:
		return found, nil
	}
	return noListedOffset, visible.errLagging // the sender can see no such record, which is an error only if the high watermark lags
}

// withEpoch returns the response for an offset, which may be −1.
func withEpoch(log *commitlog.Log, offset int64) ListedOffset {
	if offset < 0 {
		return noListedOffset
	}
	return ListedOffset{Offset: offset, Timestamp: -1, LeaderEpoch: log.Metadata.EpochAt(offset)}
}

// firstNotUploaded returns the first offset that is not in tiered storage. It is −1 if the log is not tiered, or has not
// loaded the list of its remote segments yet.
func firstNotUploaded(log *commitlog.Log) int64 {
	uploaded := log.Tier.Uploaded()
	if !log.Tier.Enabled() {
		return -1
	}
	if uploaded < 0 && log.LocalStartOffset() > log.StartOffset() { // there are remote records, but their list is not loaded
		return -1
	}
	return max(uploaded+1, log.StartOffset())
}

// OffsetsBefore serves ListOffsets version 0, which finds only the boundaries of segments. It returns those boundaries that the log
// had reached at the requested time, newest first and at most limit. For a client, the high watermark replaces higher offsets.
// Errors are those of ListOffsets, but this version has no kerr.OffsetNotAvailable.
func (p *Partition) OffsetsBefore(req ListOffsetsRequest, limit int) ([]int64, error) {
	r := p.roleState.Load()
	if err := r.checkRequest(p.tp, !req.FollowerAllowed, req.CurrentLeaderEpoch); err != nil {
		return nil, err
	}
	log := r.log
	var offsets []int64
	var err error
	switch {
	case req.Timestamp != Earliest:
		by := req.Timestamp
		if by == Latest {
			by = math.MaxInt64
		}
		offsets, err = log.Reader.OffsetsBefore(by, limit)
	case limit > 0: // Earliest has a single result
		offsets = []int64{log.StartOffset()}
	}
	if err != nil {
		return nil, p.roleState.translateLogError(err)
	}
	hw := r.visibleTo(p.tp, req).end
	if !req.Client || len(offsets) == 0 || offsets[0] <= hw {
		return offsets, nil
	}
	// Replace all offsets above the high watermark by a single hw. For example, with hw 150, [300 200 100] becomes [150 100].
	above := 1 // how many offsets are above hw
	for above < len(offsets) && offsets[above] > hw {
		above++
	}
	offsets[above-1] = hw
	return offsets[above-1:], nil
}

// EndOffsetForEpoch serves OffsetForLeaderEpoch (KIP-101): where the records of an epoch end
// in this log. Epoch and end are −1 if that is unknown.
func (p *Partition) EndOffsetForEpoch(currentLeaderEpoch, epoch int32, followerAllowed bool) (foundEpoch int32, end int64, err error) {
	r := p.roleState.Load()
	if err := r.checkRequest(p.tp, !followerAllowed, currentLeaderEpoch); err != nil {
		return -1, -1, err
	}
	foundEpoch, end = r.endOfEpoch(epoch)
	return foundEpoch, end, nil
}
