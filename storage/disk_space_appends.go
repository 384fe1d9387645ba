package storage

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file decides which appends a full log directory still accepts. Ordinary appends get none of the reserve. Appends with a higher
// priority, such as offset commits, get a part.

// priorityLimit says how much space the appends of one priority must leave for higher priorities, and for small files.
type priorityLimit struct {
	floorEighths int64  // how much of the reserve the appends must leave, in eighths; this is their "floor"
	minFree      int64  // how many free bytes the appends must leave on the disk once the reserve is down to their floor
	workName     string // names the work that has this priority, for the log line that says that it must wait
}

// priorityLimits is indexed by priority, from low to high. Ordinary has no entry, because it gets nothing of the reserve.
var priorityLimits = [...]priorityLimit{
	commitlog.Draining:       {floorEighths: 6, minFree: 4 * reserveStep, workName: "dead letters and relay topics"},
	commitlog.GroupState:     {floorEighths: 4, minFree: 2 * reserveStep, workName: "groups and queues"},
	commitlog.Unblocking:     {floorEighths: 2, minFree: reserveStep, workName: "the ends of transactions"},
	commitlog.RemoteMetadata: {floorEighths: 1, minFree: 0, workName: "uploads to tiered storage"},
}

// floor returns how many bytes of the reserve the appends with a priority above Ordinary must leave.
func (s *diskSpace) floor(p commitlog.Priority) int64 {
	return s.reserveSize / 8 * priorityLimits[p].floorEighths
}

// Check is called before each append, and returns an error if there is no room for it. It implements commitlog.Space.
func (s *diskSpace) Check(p commitlog.Priority, bytes int) error {
	if !s.full.Load() || s.hasRoom(p, int64(bytes)) {
		return nil
	}
	s.noteRefusal(p)
	return fmt.Errorf("log directory %s is full: %w", s.dir.path, vfs.ErrNoSpace)
}

// hasRoom reports whether an append may be tried in a full directory.
func (s *diskSpace) hasRoom(p commitlog.Priority, bytes int64) bool {
	switch p {
	case commitlog.Ordinary:
		return false
	case commitlog.RemoteMetadata: // always try: the append may fit into the last block of its file, and need no new space
		return true
	}
	if aboveFloor := s.reserveLeft() - s.floor(p); aboveFloor > 0 {
		if bytes <= aboveFloor { // the reserve alone has room, so the system call for the free space is not needed
			return true
		}
		return bytes <= aboveFloor+s.freeBytes()
	}
	// This priority has used up its part of the reserve. It is only allowed to take free space, and must leave some of that too.
	return bytes <= s.freeBytes()-priorityLimits[p].minFree
}

// Release is called after an append has found no space. It frees a part of the reserve if the priority allows
// that, and reports whether it did. It implements commitlog.Space.
func (s *diskSpace) Release(p commitlog.Priority, err error) bool {
	if p != commitlog.Ordinary {
		released := s.shrinkReserve(err, s.floor(p))
		if released {
			return true
		}
	}
	s.noteRefusal(p)
	return false
}

// noteRefusal logs that a priority has no more room, once while the directory is full.
func (s *diskSpace) noteRefusal(p commitlog.Priority) {
	if p == commitlog.Ordinary {
		return // markFull has logged that producers wait
	}
	alreadyLogged := s.refused[p].Swap(true)
	if !alreadyLogged {
		s.logWaiting(priorityLimits[p].workName)
	}
}
