package compare

import "github.com/gracchus-mq/gracchus/mirror/internal/source"

// RaiseOffset, ReplaceOffset and FollowOffset are three rules for one partition of a group. atSource and here are the group's committed
// offsets in the two clusters, and highWatermark is that of the log here. Each rule returns the "copied offset", which the coordinator
// remembers until the next comparison, and whether that offset must also be committed here.

// NoOffset stands for an offset that is missing.
var NoOffset = source.Offset{Offset: -1}

// RaiseOffset commits the source's offset only if it is higher than the offset here.
func RaiseOffset(atSource, here source.Offset, highWatermark int64) (copied source.Offset, commit bool) {
	capped := AtMost(atSource, highWatermark)
	return capped, capped.Offset > here.Offset
}

// ReplaceOffset commits the source's offset if it differs from the offset here, even if it is lower.
func ReplaceOffset(atSource, here source.Offset, highWatermark int64) (copied source.Offset, commit bool) {
	if here.Offset < 0 { // there is no offset to replace
		return RaiseOffset(atSource, here, highWatermark)
	}
	capped := AtMost(atSource, highWatermark)
	return capped, capped != here
}

// FollowOffset commits the source's offset if it has changed since the previous comparison, whose result was lastCopied. Thus a
// reset at the source is copied. But a group whose consumers have moved to this cluster, and no longer commit at the source, is
// not set back.
func FollowOffset(atSource, here, lastCopied source.Offset, highWatermark int64) (copied source.Offset, commit bool) {
	if here.Offset < 0 || lastCopied == NoOffset { // the group has no offset here yet, or a change at the source cannot be recognized
		return RaiseOffset(atSource, here, highWatermark)
	}
	capped := AtMost(atSource, highWatermark)
	// capped can also fall without a reset at the source, because the high watermark of a new leader here lags. That must not
	// set back consumers that have made progress here.
	fellWithoutReset := capped.Offset < lastCopied.Offset && lastCopied.Offset <= atSource.Offset
	hasAdvancedHere := lastCopied.Offset < here.Offset
	if fellWithoutReset && hasAdvancedHere {
		return lastCopied, false
	}
	return capped, capped != lastCopied && capped != here
}

// AtMost limits an offset to the end of the log here. Above it, a consumer would be out of range, and skip records.
func AtMost(o source.Offset, end int64) source.Offset {
	if o.Offset > end {
		o.Offset = end
		o.LeaderEpoch = -1 // unknown: the epoch belonged to the original offset
	}
	return o
}
