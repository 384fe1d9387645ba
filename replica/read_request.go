package replica

import "github.com/gracchus-mq/gracchus/storage/commitlog"

// Consumer is the replica id in requests of clients.
const Consumer int32 = -1

// ReadRequest is one partition of a Fetch request.
type ReadRequest struct {
	Offset   int64
	MaxBytes int32
	// MinOne returns the first batch even if it is larger than MaxBytes.
	MinOne        bool
	ReadCommitted bool
	// HidesLastGap lets the log end before a gap that no record follows; see commitlog.Log.TrimBlanks.
	HidesLastGap bool
	// WithoutGaps is for a consumer that cannot handle the batches of a gap. At a gap, it waits until records follow.
	WithoutGaps bool
	// CurrentLeaderEpoch and LastFetchedEpoch are NoEpoch if the request has none.
	CurrentLeaderEpoch int32
	LastFetchedEpoch   int32
	// ReplicaID is the id of the follower that fetches, or Consumer.
	ReplicaID int32
	// Follower is set only for a follower.
	Follower FollowerState
	// FollowerAllowed lets a consumer read from a follower (KIP-392, Fetch 11).
	FollowerAllowed bool
	// Rack is the consumer's rack, and Listener the name of the listener that it uses. If this broker is in another rack, and a
	// replica in the consumer's rack has the records, the leader returns that replica as ReadResult.Preferred. If Rack is "", the
	// consumer reads from this broker.
	Rack, Listener string
	// A follower's fetch can advance the high watermark, for which other fetches wait. If Wakeups is not nil, Read collects the
	// waiting fetches in it, and the caller must run them.
	Wakeups *Wakeups
}

func (req *ReadRequest) fromFollower() bool { return req.ReplicaID >= 0 }

// ReadResult is one partition of a Fetch response.
type ReadResult struct {
	// Range has the batches. The caller releases it.
	Range commitlog.Range
	// These offsets are taken before the batches are read. They are −1 after an error.
	HighWatermark, LastStableOffset, LogStart, LogEnd int64
	// End is the end of what this reader may read: LogEnd, HighWatermark or LastStableOffset. WithoutGaps can lower it.
	End int64
	// Aborted has the transactions that a read_committed consumer must skip. It is never nil for
	// such a consumer, and always nil for other readers.
	Aborted []commitlog.AbortedTxn
	// Diverging is set if the requester's log diverges from this one (KIP-595). It has the latest
	// common epoch, and that epoch's end offset in this log. The result has no batches then.
	Diverging Divergence
	// Preferred is the replica from which the consumer should read instead, or NoReplica. The
	// result has no batches then.
	Preferred int32
	// AwaitsHighWatermark is true if the requester should get a new high watermark at once. That is so for a follower from which
	// consumers read.
	AwaitsHighWatermark bool
	// Throttled is true for a follower that gets no records because of the leader's throttle.
	Throttled bool
	// PositionDiffers is true if a follower fetches at the log end, but the leader has recorded another position for it, for example
	// from an abandoned fetch that arrived late. In a fetch session, the follower does not name an idle partition again, so it would
	// never correct the position. The caller must therefore set Follower.New for this partition in the session's next request.
	PositionDiffers bool
	// Pending is set if the records have to come from tiered storage first. The result has no batches then.
	Pending *Pending
}

// NoReplica means that there is no preferred replica.
const NoReplica int32 = -1

// Divergence is the point where two logs diverge. Epoch is −1 if they do not.
type Divergence struct {
	Epoch     int32
	EndOffset int64
}

var noDivergence = Divergence{Epoch: -1, EndOffset: -1}

// noReadResult is the result that comes with an error.
var noReadResult = ReadResult{
	HighWatermark: -1, LastStableOffset: -1, LogStart: -1, LogEnd: -1, End: -1,
	Diverging: noDivergence, Preferred: NoReplica,
}
