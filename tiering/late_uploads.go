package tiering

import (
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// lateUploadTime is how long the object store may take to finish an upload that its broker has given up.
const lateUploadTime = time.Minute

// lateUploads handles uploads that the store may complete after the broker has given them up. The objects of such a segment
// can appear after their deletion, so they are deleted a second time, lateUploadTime later. The map has the time of each
// first deletion. The segment stays in the state DeleteStarted until the second one. If the leader changes meanwhile, the next
// leader thus sees that the segment still has to be deleted.
type lateUploads map[remote.SegmentID]time.Time

// waits reports whether it is too early for a segment's second deletion.
func (l lateUploads) waits(s *remote.Segment) bool {
	first, found := l[s.ID]
	return found && time.Since(first) < lateUploadTime
}

// recordDeletion records that s was just deleted, and reports whether a second deletion must follow. s has the state from
// before the deletion.
func (l lateUploads) recordDeletion(s *remote.Segment) bool {
	_, deletedBefore := l[s.ID]
	if !deletedBefore && s.State != remote.CopyFinished { // a finished segment has no upload that could still complete
		l[s.ID] = time.Now()
	}
	return l.waits(s)
}

// prune forgets the segments that are no longer in table.
func (l lateUploads) prune(table *remote.Table) {
	maps.DeleteFunc(l, func(id remote.SegmentID, _ time.Time) bool { return table.Segment(id) == nil })
}
