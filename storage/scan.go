package storage

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// foundDir is a partition's directory that has not been opened yet.
type foundDir struct {
	dir  *directory // the log directory that contains it
	name string     // name of the sub-directory
	tp   protocol.TopicPartition
	kind dirKind
	cost int64 // bytes that opening it may have to read; the loader sets it, and opens the costliest first
}

// scan lists the sub-directories of all online log directories, and changes nothing on the disk. Like Kafka, it returns an error for
// a sub-directory that is not a partition's. If a partition has two directories where only one is allowed, scan marks the superfluous
// one for removal. It returns an error if it cannot tell which one that is.
func (ds Directories) scan() ([]*foundDir, error) {
	var all []*foundDir
	kept := uniqueDirs{}
	for d := range ds.online() {
		names, err := subdirectories(d.fs, d.path)
		if err != nil {
			d.fail(fmt.Errorf("list: %w", err))
			continue
		}
		for _, name := range names {
			if foreignDir(name) {
				continue
			}
			tp, kind, err := parseDirName(name)
			if err != nil {
				return nil, fmt.Errorf("log directory %s has a sub-directory that belongs to no partition: %w; move it elsewhere "+
					"(if %s is the root of a file system, use a directory below it)", d.path, err, d.path)
			}
			f := &foundDir{dir: d, name: name, tp: tp, kind: kind}
			all = append(all, f)
			if err := kept.add(f); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// subdirectories lists the sub-directories of a log directory, including symbolic links to
// directories, which operators use to move single partitions to other disks.
func subdirectories(fsys vfs.FS, path string) ([]string, error) {
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		isDir := e.IsDir()
		if e.Type()&fs.ModeSymlink != 0 {
			info, err := fsys.Stat(filepath.Join(path, e.Name()))
			isDir = err == nil && info.IsDir()
		}
		if isDir {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
