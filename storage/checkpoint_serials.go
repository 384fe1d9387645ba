package storage

import "time"

// A checksum does not show that an older version of a checkpoint file has come back. Such a file may have the offsets of an earlier
// topic with the same name, and its log start offsets would delete records of the present one. So each write of a file gets a higher
// "serial" number, and the trailer of each file has the latest serials of all four. A file is an older version if another one
// names a higher serial for it. A crash cannot cause that, because a file is durable before another one names its serial.

// checkpointSerials has a serial for each checkpoint file, or 0 if it is unknown.
type checkpointSerials [checkpointKinds]uint32

// next returns the serials for a new version of one file. A serial is at least the time in seconds. So the serials still rise after
// all files have lost their trailers, as when they have no entries.
func (s checkpointSerials) next(kind checkpointKind, now time.Time) checkpointSerials {
	s[kind] = max(s[kind]+1, uint32(now.Unix()))
	return s
}

func (s checkpointSerials) merge(other checkpointSerials) checkpointSerials {
	for kind := range s {
		s[kind] = max(s[kind], other[kind])
	}
	return s
}

// seal ends the text of a checkpoint file with a trailer that has these serials. The file must have an entry, because Kafka
// accepts no white space in the header. A file without entries needs no checksum: no damage can add one.
func (s checkpointSerials) seal(file []byte) []byte {
	return appendTrailer(file[:len(file)-len("\n")], s[:]...)
}

// serialOf returns the serial of a file's durable version. It waits for a running write.
func (c *checkpoints) serialOf(kind checkpointKind) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.serials[kind]
}
