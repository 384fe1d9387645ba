package reader

import (
	"sort"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// abortedList has the aborted transactions that overlap a remote segment, up to the offset segmentLast. It is immutable.
type abortedList struct {
	txns    []commitlog.AbortedTxn // in the order of their markers, whose offset is LastOffset
	longest int64                  // the greatest distance between a first offset and its marker
	// localFrom, if not 0, means that the list may be incomplete: the local log must be searched from this offset on.
	localFrom int64
	// The markers can come long after the segment, in a part of the log that an unclean election may replace. The list is therefore
	// valid only while the next two values stay the same.
	segmentLast int64
	epoch       remote.Epoch // the log's latest leader epoch
}

// txnBytes is the size of a commitlog.AbortedTxn in memory.
const txnBytes = 32

func (a *abortedList) bytes() int64 {
	if a == nil {
		return 0
	}
	return int64(cap(a.txns)) * txnBytes
}

// endingFrom returns the transactions whose marker is at an offset or later.
func (a *abortedList) endingFrom(offset int64) []commitlog.AbortedTxn {
	i := sort.Search(len(a.txns), func(i int) bool { return a.txns[i].LastOffset >= offset })
	return a.txns[i:]
}

// between returns the transactions that overlap the offsets [from, upper).
func (a *abortedList) between(from, upper int64) (txns []commitlog.AbortedTxn) {
	for _, t := range a.endingFrom(from) {
		if t.LastOffset-a.longest >= upper { // no transaction is long enough to end this late and begin below upper
			break
		}
		if t.FirstOffset < upper {
			txns = append(txns, t)
		}
	}
	return txns
}

// isValidFor reports whether the list is still right for a log.
func (a *abortedList) isValidFor(log replica.RemoteLog, segmentLast int64) bool {
	if a == nil || a.segmentLast != segmentLast || a.epoch != latestEpoch(log) {
		return false
	}
	// A list that relies on the local log is right only while that log still has everything from localFrom on.
	return a.localFrom == 0 || a.localFrom >= log.LocalStart
}

func latestEpoch(log replica.RemoteLog) remote.Epoch {
	return log.Lineage.Epochs[len(log.Lineage.Epochs)-1]
}
