package replica

import "time"

// This file keeps the copying of backlogs from slowing down clients. A copy that nothing limits would use
// all of the processor, the network or the disk, and a client's request would wait behind it. So a copy
// pauses after each chunk for as long as the chunk took. With a throttle, only the administrator decides
// about the speed. A move between log directories pauses only while producers wait for this broker.

const (
	// chunkBytes is about how many bytes are copied between two pauses.
	chunkBytes = 1 << 20
	// maxPause is for disks and leaders that do not respond for a while.
	maxPause = 100 * time.Millisecond
)

// chunk is what was copied since the last pause.
type chunk struct {
	bytes  int
	copied int64 // records
	gained int64 // how many fewer records the copy lacks: less than copied if the original grows
	took   time.Duration
}

func (c *chunk) add(bytes int, copied, gained int64, took time.Duration) {
	c.bytes += bytes
	c.copied += copied
	c.gained += gained
	c.took += took
}

// whole reports whether a chunk of about this size is complete.
func (c *chunk) whole(size int32) bool { return c.bytes >= int(size)/2 }

// gains reports whether the copy is so much faster than its original grows that it can afford pauses.
func (c *chunk) gains() bool { return 4*c.gained >= 3*c.copied }

// pause returns how long the copy has to pause now. After a whole chunk, the next one begins. There is no
// pause if the original grows so fast that the copy might never catch up.
func (c *chunk) pause(size int32) time.Duration {
	if !c.whole(size) {
		return 0
	}
	done := *c
	*c = chunk{}
	if !done.gains() {
		return 0
	}
	return min(done.took, maxPause)
}
