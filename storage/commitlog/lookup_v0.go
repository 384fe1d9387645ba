package commitlog

import (
	"errors"
	"io/fs"
	"time"
)

// OffsetsBefore serves ListOffsets version 0, which is older than time indexes. It returns up to limit offsets that the log had
// reached at the time ts (in ms), the highest first. The candidates are each segment's base offset, which counts as reached at
// the segment's modification time, and the log end offset, which counts as reached now if the last segment has data.
func (rd *Reader) OffsetsBefore(ts int64, limit int) ([]int64, error) {
	list := rd.segments.list()
	start := rd.offsets.start.Load()
	end := rd.offsets.end.Load()
	var offsets []int64
	reached := false // becomes true at the highest offset that the log had reached at ts; all lower offsets are then listed too
	if limit > 0 && list[len(list)-1].size.Load() > 0 && ts >= time.Now().UnixMilli() {
		reached = true
		offsets = append(offsets, end)
	}
	for i := len(list) - 1; i >= 0 && len(offsets) < limit; i-- {
		if !reached {
			modified, err := list[i].modified()
			if err != nil {
				return nil, rd.status.storageError("looking up when a segment was modified", err)
			}
			reached = modified <= ts
		}
		if reached {
			offsets = append(offsets, max(list[i].base, start)) // the log may start inside a segment
		}
	}
	return offsets, nil
}

// modified returns when the segment's file was last written, in ms. It returns 0 if retention
// or truncation has removed the file meanwhile.
func (s *segment) modified() (ms int64, err error) {
	info, err := s.file.dir.fs.Stat(s.file.path())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, nil
	case err != nil:
		return 0, err
	}
	return info.ModTime().UnixMilli(), nil
}
