package commitlog

import (
	"errors"
	"io/fs"
)

// Mark creates an empty file in the log's directory, unless it exists. Such a mark records a fact about the log, for example that
// its topic has a certain setting. A restore can then learn the fact even if ZooKeeper's data is lost. Mark does not sync the
// file, and a [Transfer] of the log to another log directory does not get its marks.
func (l *Log) Mark(name string) error { return l.dir.touch(name) }

// HasMark reports whether Mark was called with this name.
func (l *Log) HasMark(name string) (bool, error) {
	_, err := l.dir.fs.Stat(l.dir.join(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
