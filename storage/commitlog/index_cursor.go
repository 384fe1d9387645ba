package commitlog

import "github.com/gracchus-mq/gracchus/protocol/wire"

// indexCursor moves forward through an index, and reads a block of entries at a time. The zero value begins with a search.
type indexCursor struct {
	begun bool
	next  int    // the number of the first entry that has not been read
	read  []byte // the entries that have been read, and not passed
	block []byte
}

// The keys by which the entries of an index ascend. Offsets are relative to the segment's base offset.
func offsetEntryPosition(entry []byte) int64 { return int64(wire.Int32(entry[4:])) }
func timeEntryOffset(entry []byte) int64     { return int64(wire.Int32(entry[8:])) }

// firstFrom returns the first entry whose key is at least from, or nil. from must not decrease from call to call.
func (c *indexCursor) firstFrom(x *indexFile, key func(entry []byte) int64, from int64) ([]byte, error) {
	if !c.begun {
		c.block = make([]byte, blockSize-blockSize%x.width)
		before, err := x.search(func(entry []byte) bool { return key(entry) < from }, c.block[:x.width])
		if err != nil {
			return nil, err
		}
		c.begun = true
		c.next = before + 1
	}
	for {
		for ; len(c.read) > 0; c.read = c.read[x.width:] {
			if key(c.read) >= from {
				return c.read[:x.width], nil
			}
		}
		var err error
		if c.read, err = x.readFrom(c.next, c.block); len(c.read) == 0 || err != nil {
			return nil, err
		}
		c.next += len(c.read) / x.width
	}
}

// readFrom fills a buffer with the entries from number i on, as far as there are any, and returns them.
func (x *indexFile) readFrom(i int, buffer []byte) ([]byte, error) {
	if _, err := x.len(); err != nil {
		return nil, err
	}
	x.mu.RLock()
	inFile := x.entriesInFile()
	if i >= inFile {
		defer x.mu.RUnlock()
		return buffer[:copy(buffer, x.tail[min((i-inFile)*x.width, len(x.tail)):])], nil
	}
	x.mu.RUnlock() // appends must not wait for the read
	entries := buffer[:min(len(buffer), (inFile-i)*x.width)]
	file, err := x.file.acquire()
	if err != nil {
		return nil, err
	}
	defer x.file.release()
	return entries, readPadded(file, entries, int64(i*x.width))
}
