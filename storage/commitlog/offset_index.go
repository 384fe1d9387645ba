package commitlog

import "github.com/gracchus-mq/gracchus/protocol/wire"

// offsetIndex maps offsets to positions in a segment. An entry has 8 bytes:
//
//	i32 last offset of a batch, minus the segment's base offset
//	i32 position where that batch begins
//
// One entry is added per index.interval.bytes of log. To find an offset, search the index and
// then scan a short part of the log.
type offsetIndex struct {
	indexFile
}

const offsetEntrySize = 8

func (x *offsetIndex) init(dir *logDir, base int64, maxBytes int32) {
	const notCountedYet = -1
	x.indexFile = indexFile{width: offsetEntrySize, max: int(maxBytes) / offsetEntrySize, count: notCountedYet}
	x.file.init(dir, base, indexSuffix)
}

func (x *offsetIndex) full() (bool, error) {
	n, err := x.len()
	return n >= x.max, err
}

func (x *offsetIndex) add(lastOffset, position int64) error {
	var e [offsetEntrySize]byte
	wire.PutInt32(e[:], int32(lastOffset-x.file.base))
	wire.PutInt32(e[4:], int32(position))
	return x.append(e[:])
}

func (x *offsetIndex) parse(e []byte) (offset, position int64) {
	return x.file.base + int64(wire.Int32(e)), int64(wire.Int32(e[4:]))
}

// lookup returns the offset and the position of the last entry whose offset is ≤ offset. If there is no such entry, it returns
// the beginning of the segment.
func (x *offsetIndex) lookup(offset int64) (at, position int64, err error) {
	var e [offsetEntrySize]byte
	atOrBelow := func(entry []byte) bool {
		entryOffset, _ := x.parse(entry)
		return entryOffset <= offset
	}
	i, err := x.search(atOrBelow, e[:])
	if err != nil {
		return x.file.base, 0, err
	}
	if i < 0 {
		return x.file.base, 0, nil
	}
	at, position = x.parse(e[:])
	return at, position, nil
}

// positionAtOrBefore returns the position of the last entry whose position is ≤ position. If there is no such entry, it returns 0.
func (x *offsetIndex) positionAtOrBefore(position int64) (int64, error) {
	var e [offsetEntrySize]byte
	atOrBefore := func(entry []byte) bool {
		_, entryPosition := x.parse(entry)
		return entryPosition <= position
	}
	i, err := x.search(atOrBefore, e[:])
	if err != nil {
		return 0, err
	}
	if i < 0 {
		return 0, nil
	}
	_, at := x.parse(e[:])
	return at, nil
}

// offsetAtOrAfter returns the offset of the first entry whose position is ≥ position. ok is false if there is no such entry.
func (x *offsetIndex) offsetAtOrAfter(position int64) (offset int64, ok bool, err error) {
	var e [offsetEntrySize]byte
	before := func(entry []byte) bool {
		_, entryPosition := x.parse(entry)
		return entryPosition < position
	}
	i, err := x.search(before, e[:]) // the wanted entry is the next one, i+1
	if err != nil {
		return 0, false, err
	}
	n, err := x.len()
	if err != nil {
		return 0, false, err
	}
	if i+1 >= n {
		return 0, false, nil
	}
	if err := x.read(i+1, e[:]); err != nil {
		return 0, false, err
	}
	offset, _ = x.parse(e[:])
	return offset, true, nil
}

// truncate removes the entries whose offset is ≥ offset.
func (x *offsetIndex) truncate(offset int64) error {
	var e [offsetEntrySize]byte
	below := func(entry []byte) bool {
		entryOffset, _ := x.parse(entry)
		return entryOffset < offset
	}
	i, err := x.search(below, e[:])
	if err != nil {
		return err
	}
	return x.truncateEntries(i + 1)
}
