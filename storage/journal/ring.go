package journal

import (
	"crypto/rand"
	"errors"
	"os"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// The file grows in steps, with zeros. A sync then flushes the disk once. After a write that allocates blocks, it takes two flushes.
const (
	minGrowth = 64 << 10
	maxGrowth = 1 << 20
)

var zeros [maxGrowth]byte

// errNoRoom means that a group was not written, and that nothing is wrong with the disk.
var errNoRoom = errors.New("the journal has no room")

// place is where a group begins. Its position counts all bytes that have passed through the ring.
type place struct {
	position int64
	number   uint64
}

// ring writes groups to the journal's file. One goroutine at a time uses it.
type ring struct {
	file     vfs.File
	salt     uint64
	capacity int64       // in bytes, without the file's header
	size     int64       // how much of the capacity the file has
	mayGrow  func() bool // see Config.HasRoom

	head place // of the next group
	tail place // of the oldest group that is needed according to the disk
}

// createRing durably replaces the file by an empty one.
func createRing(fsys vfs.FS, path string, capacity int64, mayGrow func() bool) (*ring, error) {
	var random [8]byte
	rand.Read(random[:])
	r := &ring{salt: order.Uint64(random[:]), capacity: capacity, mayGrow: mayGrow}
	if err := vfs.WriteFileAtomic(fsys, path, formatFileHeader(r.salt)); err != nil {
		return nil, err
	}
	var err error
	r.file, err = fsys.OpenFile(path, os.O_RDWR, 0)
	return r, err
}

// write writes and syncs a group, which begins with room for its header. The group declares that those before oldest are no longer
// needed. Their room is free only afterwards: if it were overwritten first, a torn write would look like damage.
func (r *ring) write(group []byte, oldest place) error {
	length := wholeBlocks(int64(len(group)))
	start := r.head.position
	if left := r.capacity - start%r.capacity; length > left { // a group never wraps around
		start += left
	}
	free := r.capacity - (start + length - r.tail.position)
	if hasEntries := len(group) > groupHeaderSize; hasEntries {
		free -= blockSize // an empty group must always fit, to end a trim
	}
	if free < 0 {
		return errNoRoom
	}
	at := start % r.capacity
	err := r.growTo(at + length)
	if err == nil {
		header := groupHeader{salt: r.salt, number: r.head.number, oldest: oldest.number, size: len(group)}
		_, err = r.file.WriteAt(header.seal(group), ringStart+at)
	}
	if vfs.IsNoSpace(err) { // a copy-on-write file system needs room even to overwrite
		return errNoRoom
	}
	if err != nil {
		return err
	}
	if err := r.file.Sync(); err != nil {
		return err
	}
	r.head = place{position: start + length, number: r.head.number + 1}
	r.tail = oldest
	return nil
}

func (r *ring) growTo(size int64) error {
	for r.size < size {
		if !r.mayGrow() {
			return errNoRoom
		}
		step := min(max(r.size, minGrowth), maxGrowth, r.capacity-r.size)
		if _, err := r.file.WriteAt(zeros[:step], ringStart+r.size); err != nil {
			return err
		}
		r.size += step
	}
	return nil
}

// used returns how many bytes are not free.
func (r *ring) used() int64 { return r.head.position - r.tail.position }
