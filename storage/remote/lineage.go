package remote

import (
	"cmp"
	"slices"
	"sort"
)

// Lineage is the history of a log's leader epochs. Two logs that have an offset in the same epoch have the same records up to
// it. The lineage thus distinguishes a log's own remote segments from "foreign" ones, whose records an unclean election has
// removed from the log.
type Lineage struct {
	Epochs []Epoch // in ascending order. An epoch may have no records.
	End    int64   // the log end offset
}

// EpochAt returns the epoch of the record at an offset, and the last offset of that epoch. Both are −1 if the lineage
// does not have the offset.
func (l Lineage) EpochAt(offset int64) (epoch int32, last int64) {
	i := sort.Search(len(l.Epochs), func(i int) bool { return l.Epochs[i].Start > offset }) - 1
	if i < 0 || offset >= l.End {
		return -1, -1
	}
	return l.Epochs[i].Epoch, l.lastOffsetOfEntry(i)
}

// Between returns the epochs that have records from first to last. An epoch that begins below first gets first as its start.
func (l Lineage) Between(first, last int64) []Epoch {
	var epochs []Epoch
	for i, e := range l.Epochs {
		if start := max(e.Start, first); start <= min(l.lastOffsetOfEntry(i), last) {
			epochs = append(epochs, Epoch{e.Epoch, start})
		}
	}
	return epochs
}

// LastShared returns the highest offset at which a remote segment has the same record as this log, or −1 if there is none. It looks
// for the segment's newest epoch in which both have a common offset.
func (l Lineage) LastShared(s *Segment) int64 {
	for i, e := range slices.Backward(s.Epochs) {
		j, found := slices.BinarySearchFunc(l.Epochs, e.Epoch, func(own Epoch, epoch int32) int {
			return cmp.Compare(own.Epoch, epoch)
		})
		if !found {
			continue
		}
		// The segment and the log share the offsets from first to last in this epoch.
		first := max(s.Start, e.Start, l.Epochs[j].Start)
		last := min(s.lineage().lastOffsetOfEntry(i), l.lastOffsetOfEntry(j))
		if first <= last {
			return last
		}
	}
	return -1
}

// lastOffsetOfEntry returns the last offset of Epochs[i]. It is below the epoch's start if the epoch has no records.
func (l Lineage) lastOffsetOfEntry(i int) int64 {
	if i+1 < len(l.Epochs) {
		return min(l.Epochs[i+1].Start, l.End) - 1
	}
	return l.End - 1
}

// lineage returns the history of a segment. s.End is its last offset, whereas Lineage.End is the offset after the last.
func (s *Segment) lineage() Lineage { return Lineage{s.Epochs, s.End + 1} }
