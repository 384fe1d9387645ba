package tiering

import (
	"maps"
	"time"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// lateUploadTime is how long the store may take to finish an upload that its broker has given up.
const lateUploadTime = time.Minute

// lateUploads has the time of the first deletion for segments whose objects may still appear. They stay in the state
// DeleteStarted until their second deletion, so that the next leader finds them, too.
type lateUploads map[remote.SegmentID]time.Time

// waits reports whether it is too early for a segment's second deletion.
func (l lateUploads) waits(s *remote.Segment) bool {
	first, found := l[s.ID]
	return found && time.Since(first) < lateUploadTime
}

// needsAnother notes a deletion, and reports whether another one must follow. s has the state from before it.
func (l lateUploads) needsAnother(s *remote.Segment) bool {
	if _, found := l[s.ID]; !found && s.State != remote.CopyFinished {
		l[s.ID] = time.Now()
	}
	return l.waits(s)
}

// prune forgets the segments that have left the table.
func (l lateUploads) prune(table *remote.Table) {
	maps.DeleteFunc(l, func(id remote.SegmentID, _ time.Time) bool { return table.Segment(id) == nil })
}
