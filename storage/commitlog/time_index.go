package commitlog

import (
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// timeIndex maps timestamps to offsets. An entry has 12 bytes:
//
//	i64 the greatest timestamp so far, ms
//	i32 last offset of the batch with this timestamp, minus the base offset
//
// An entry is added together with one in the offset index, if the timestamp has grown since the
// last entry. The last entry of a sealed segment is its greatest timestamp.
type timeIndex struct {
	indexFile
	scratch [timeEntrySize]byte // for add, which must not allocate
}

const timeEntrySize = 12

// timestampOffset is a timestamp and the last offset of the first batch that reached it.
type timestampOffset struct {
	timestamp int64
	offset    int64
}

func (x *timeIndex) init(dir *logDir, base int64, maxBytes int32) {
	const notCountedYet = -1 // the entries are counted when their number is first needed
	x.indexFile = indexFile{width: timeEntrySize, max: int(maxBytes) / timeEntrySize, count: notCountedYet}
	x.file.init(dir, base, timeSuffix)
}

// full reports whether the index is full. It says so one entry early, because sealing the segment may add a last entry.
func (x *timeIndex) full() (bool, error) {
	n, err := x.len()
	return n >= x.max-1, err
}

// add adds an entry if its timestamp is greater than the last one.
func (x *timeIndex) add(s timestampOffset) error {
	last, err := x.lastInto(x.scratch[:])
	if err != nil {
		return err
	}
	if s.timestamp <= last.timestamp {
		return nil
	}
	var e [timeEntrySize]byte
	wire.PutInt64(e[:], s.timestamp)
	wire.PutInt32(e[8:], int32(s.offset-x.file.base))
	return x.append(e[:])
}

func (x *timeIndex) parse(e []byte) timestampOffset {
	return timestampOffset{
		timestamp: wire.Int64(e),
		offset:    x.file.base + int64(wire.Int32(e[8:])),
	}
}

// last returns the last entry. If the index is empty, it returns NoTimestamp with the segment's base offset.
func (x *timeIndex) last() (timestampOffset, error) {
	return x.lastInto(make([]byte, timeEntrySize))
}

// lastInto is like last, but reads the entry into the buffer e.
func (x *timeIndex) lastInto(e []byte) (timestampOffset, error) {
	n, err := x.len()
	if err != nil || n == 0 {
		return timestampOffset{record.NoTimestamp, x.file.base}, err
	}
	if err := x.read(n-1, e); err != nil {
		return timestampOffset{}, err
	}
	return x.parse(e), nil
}

// lookup returns the last entry whose timestamp is ≤ timestamp. If there is none, it returns NoTimestamp with the segment's base
// offset. All batches that end before the returned offset have lower timestamps, so a search can skip them.
func (x *timeIndex) lookup(timestamp int64) (timestampOffset, error) {
	var e [timeEntrySize]byte
	i, err := x.search(func(e []byte) bool { return x.parse(e).timestamp <= timestamp }, e[:])
	if err != nil || i < 0 {
		return timestampOffset{record.NoTimestamp, x.file.base}, err
	}
	return x.parse(e[:]), nil
}

// truncate removes the entries whose offset is ≥ offset.
func (x *timeIndex) truncate(offset int64) error {
	var e [timeEntrySize]byte
	lastKept, err := x.search(func(e []byte) bool { return x.parse(e).offset < offset }, e[:])
	if err != nil {
		return err
	}
	return x.truncateEntries(lastKept + 1)
}
