package commitlog

import (
	"errors"
	"io/fs"
)

// Mark creates an empty file in the log's directory, unless it is there. Such a mark says something about the log
// when ZooKeeper has lost it. Mark does not wait for the disk, and a copy of the log has no marks.
func (l *Log) Mark(name string) error { return l.dir.touch(name) }

// HasMark reports whether Mark was called with this name.
func (l *Log) HasMark(name string) (bool, error) {
	_, err := l.dir.fs.Stat(l.dir.join(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
