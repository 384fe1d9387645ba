package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// reserveFile reserves disk space that nothing else can take. It is a plain file because Kafka
// ignores those in a log directory.
const reserveFile = "gracchus-reserve"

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
// A full disk has not failed. Appends of records are refused, and everything else must go on.
// What is written for reading, deleting, starting and stopping is small, and uses the reserve:
// a write that finds no space releases a part of the reserve and is tried again. Writes of
// records never do, except those of groups (see hasGroupState). The default reserve of 16 MiB is what a clean stop writes for a thousand
// partitions: about three blocks for each partition that was written to, and the checkpoints.
//
// The directory counts as full from the first operation that finds no space. Appends are then
// refused before they touch the disk, because they would take the released space. This ends
// when the reserve is complete again, as much space is free beside it, and the delayed
// checkpoints are written. Maintenance checks that, see maintenance.freeSpace.
//
// Concurrency: any goroutine may call it, with any lock held. mu is held only during operations
// on the reserve.
type diskSpace struct {
	dir         *directory
	fs          vfs.FS // not watched
	reserveSize int64  // wanted size in bytes; 0: no reserve

	full       atomic.Bool
	becameFull chan struct{} // wakes maintenance

	mu   sync.Mutex
	left int64 // current size of the reserve in bytes
}

func (r *diskSpace) reservePath() string { return r.dir.join(reserveFile) }

// check returns nil unless the directory is full. Then the error satisfies vfs.IsNoSpace.
func (r *diskSpace) check() error {
	if !r.full.Load() {
		return nil
	}
	return fmt.Errorf("log directory %s is full: %w", r.dir.path, vfs.ErrNoSpace)
}

// hasGroupState reports whether a topic has the state of groups. Nobody can read in a group or drain a queue
// without writes to these topics. So they go on in a full directory, and may use half of the reserve.
func hasGroupState(topic string) bool {
	return topic == protocol.ConsumerOffsetsTopic || topic == protocol.ShareGroupStateTopic
}

// checkForGroups is check for the topics with the state of groups. After their half of the reserve, they
// leave the steps that are released for other files alone.
func (r *diskSpace) checkForGroups() error {
	if err := r.check(); err != nil && r.reserveLeft() <= r.groupFloor() && r.free() <= 2*reserveStep {
		return err
	}
	return nil
}

// groupFloor is the part of the reserve that groups leave for the other files.
func (r *diskSpace) groupFloor() int64 { return r.reserveSize / 2 }

// markFull marks the directory as full.
func (r *diskSpace) markFull(err error) {
	if r.full.Swap(true) {
		return
	}
	r.dir.logger.Error("log directory is full: appends are refused until there is space; reads, groups, deletes and retention go on. Delete topics or records, shorten retention, or enlarge the disk",
		"dir", r.dir.path, "free", r.free(), "to go on", r.reserveSize-r.reserveLeft()+r.headroom(), "err", err)
	async.Signal(r.becameFull)
}

// shrinkReserve releases a part of the reserve after an operation has found no space. It
// returns false if no more than floor bytes are left.
func (r *diskSpace) shrinkReserve(err error, floor int64) bool {
	r.markFull(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.left > floor && r.truncateReserve(max(floor, r.left-reserveStep)) == nil
}

// truncateReserve reduces the size of the reserve. The caller holds mu.
func (r *diskSpace) truncateReserve(size int64) error {
	f, err := r.fs.OpenFile(r.reservePath(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	r.left = size
	return nil
}

// readReserve finds out how much of the reserve an earlier process has left.
func (r *diskSpace) readReserve() {
	if info, err := r.fs.Stat(r.reservePath()); err == nil {
		r.left = info.Size()
	}
}

// allocateReserve allocates the whole reserve. If there is no space for it, the directory is
// full.
func (r *diskSpace) allocateReserve() error {
	r.mu.Lock()
	err := r.resizeReserve(0)
	r.mu.Unlock()
	if vfs.IsNoSpace(err) {
		r.markFull(err)
		return nil
	}
	return err
}

// restoreReserve allocates the whole reserve if there is space for it and for the headroom. It
// really allocates the blocks, because statfs does not know about quotas.
func (r *diskSpace) restoreReserve() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	usable, _, err := r.fs.Space(r.dir.path)
	if err == nil && usable < r.reserveSize-r.left+r.headroom() {
		return false // do not take the last blocks from others, even for a moment
	}
	return r.resizeReserve(r.headroom()) == nil
}

// resizeReserve allocates the whole reserve, after checking that extra bytes can be allocated
// beside it. The caller holds mu.
func (r *diskSpace) resizeReserve(extra int64) error {
	if r.reserveSize+extra == 0 {
		return r.removeReserve()
	}
	f, err := r.fs.OpenFile(r.reservePath(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	size := r.reserveSize
	if err = f.Allocate(r.reserveSize + extra); err != nil {
		size = min(r.left, r.reserveSize)
	}
	err = errors.Join(err, f.Truncate(size))
	r.left = size
	if err == nil && r.reserveSize == 0 {
		return r.removeReserve()
	}
	return err
}

func (r *diskSpace) removeReserve() error {
	err := r.fs.Remove(r.reservePath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.left = 0
	return nil
}

// markAvailable ends the full state: appends are accepted again.
func (r *diskSpace) markAvailable() {
	if r.full.Swap(false) {
		r.dir.logger.Info("log directory has room again: appends are accepted", "dir", r.dir.path, "free", r.free())
	}
}

func (r *diskSpace) headroom() int64 { return max(r.reserveSize, minHeadroom) }

func (r *diskSpace) reserveLeft() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.left
}

// free returns the free space in bytes for messages, or −1 if it is unknown.
func (r *diskSpace) free() int64 {
	usable, _, err := r.fs.Space(r.dir.path)
	if err != nil {
		return -1
	}
	return usable
}
