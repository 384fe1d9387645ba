package storage

import (
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	// reserveStep is how much of the reserve is released at a time, so that other users of the
	// disk do not take all of it.
	reserveStep = 256 << 10
	// minHeadroom is the least space that must be free beside the reserve before appends are
	// accepted again, even if the reserve is smaller.
	minHeadroom = 1 << 20
)

// diskSpace handles a full log directory.
//
// While it is full, ordinary appends are refused, and everything else must go on. Reading, deleting, starting and stopping
// write little, and they use the reserve. A write that finds no space releases a part of the reserve, and is tried again.
//
// Ordinary appends are refused before they touch the disk, because they would take the space that the reserve releases. The
// full state ends when three things hold: the reserve is complete again, the same amount of space is free beside it (the
// "headroom"), and the checkpoints that had to wait are written. The directory's background maintenance checks that.
//
// Concurrency: any goroutine may call the methods, with any lock held. mu is held only during operations
// on the reserve.
type diskSpace struct {
	dir         *directory
	fs          vfs.FS // not the directory's watchedFS, so its errors do not take the directory offline
	reserveSize int64  // wanted size in bytes; 0: no reserve

	full       atomic.Bool
	becameFull chan struct{}                    // wakes maintenance
	refused    [len(priorityLimits)]atomic.Bool // by priority: a refusal has been logged since the directory became full
	usedUp     atomic.Bool                      // the exhaustion of the reserve has been logged

	mu        sync.Mutex
	heldBytes int64 // the current size of the reserve
}

func (s *diskSpace) markFull(err error) {
	wasFull := s.full.Swap(true)
	if wasFull {
		return
	}
	s.dir.logger.Error("log directory is full: producers wait for room; reads, groups, deletions, retention and uploads go on. "+
		"Delete topics or records, shorten retention, or enlarge the disk. "+
		"A tiered topic frees only what the remote store has: bring the store back if it is away, and shorten local.retention.ms",
		"dir", s.dir.path, "free", s.freeBytes(), "to go on", s.bytesNeeded(), "err", err)
	async.Signal(s.becameFull)
}

// shrinkReserve releases a part of the reserve after an operation has found no space. It
// leaves at least floor bytes, and reports whether it has released anything.
func (s *diskSpace) shrinkReserve(err error, floor int64) bool {
	s.markFull(err)
	s.mu.Lock()
	released := false
	if s.heldBytes > floor {
		truncateErr := s.truncateReserve(max(floor, s.heldBytes-reserveStep))
		released = truncateErr == nil
	}
	s.mu.Unlock()
	if !released && floor == 0 { // even a caller that may use the whole reserve has got nothing
		alreadyLogged := s.usedUp.Swap(true)
		if !alreadyLogged {
			s.logWaiting("checkpoints, groups and uploads")
		}
	}
	return released
}

func (s *diskSpace) markAvailable() {
	if s.full.Swap(false) {
		s.usedUp.Store(false)
		for p := range s.refused {
			s.refused[p].Store(false)
		}
		s.dir.logger.Info("log directory has room again: appends are accepted", "dir", s.dir.path, "free", s.freeBytes())
	}
}

// headroom returns how many bytes must be free beside the reserve before a full directory accepts appends again.
func (s *diskSpace) headroom() int64 { return max(s.reserveSize, minHeadroom) }

// bytesNeeded returns how many bytes must be free for the full state to end: the missing part of the reserve, and the headroom.
func (s *diskSpace) bytesNeeded() int64 { return s.reserveSize - s.reserveLeft() + s.headroom() }

// freeBytes returns the free space in bytes, or −1 if it is unknown.
func (s *diskSpace) freeBytes() int64 {
	usable, _, err := s.fs.Space(s.dir.path)
	if err != nil {
		return -1
	}
	return usable
}

func (s *diskSpace) logWaiting(who string) {
	s.dir.logger.Error("a full log directory has too little of its reserve left: "+who+" wait for room. "+
		"Delete topics or records, or enlarge the disk. For the next time, raise gracchus.log.reserve.bytes",
		"dir", s.dir.path, "free", s.freeBytes(), "reserve", s.reserveLeft())
}
