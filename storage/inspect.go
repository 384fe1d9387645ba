package storage

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// InspectedDir is what Inspect has found in a log directory.
type InspectedDir struct {
	Path       string
	Meta       // from meta.properties: the cluster and the broker to which the directory belongs
	Partitions []InspectedPartition
	// Ignored are the sub-directories that are not partitions in use: deleted partitions, unfinished moves, and
	// directories that an operator has set aside.
	Ignored []string
}

// InspectedPartition is a partition's directory.
type InspectedPartition struct {
	protocol.TopicPartition
	ID     protocol.TopicID // zero if the directory does not say it
	Epoch  int32            // the latest leader epoch with records, or −1 if it is not known
	Empty  bool             // it never had a record
	Tiered bool             // its older records may be in remote storage
}

// ReadMeta reads to which cluster and broker a log directory belongs. It also works while a broker runs with the directory.
// If the directory or its meta.properties is missing, the result is noMeta, which names no cluster and no broker.
func ReadMeta(fsys vfs.FS, path string) (Meta, error) {
	files, err := readMetaFiles(fsys, path)
	if err != nil || !files.exists {
		return noMeta, err
	}
	meta, err := parseMeta(files.text())
	if err != nil {
		return noMeta, fmt.Errorf("%s: %w", filepath.Join(path, metaFile), err)
	}
	return meta, nil
}

// Inspect reads which partitions are in a log directory while its broker is stopped. It opens no log and
// changes nothing.
func Inspect(fsys vfs.FS, path string) (InspectedDir, error) {
	found := InspectedDir{Path: path, Meta: noMeta}
	if err := checkUnused(fsys, path); err != nil {
		return found, err
	}
	var err error
	if found.Meta, err = ReadMeta(fsys, path); err != nil {
		return found, err
	}
	names, err := subdirectories(fsys, path)
	if err != nil {
		return found, fmt.Errorf("list the log directory: %w", err)
	}
	for _, name := range names {
		tp, kind, err := parseDirName(name)
		if err != nil || kind != liveDir || foreignDir(name) {
			found.Ignored = append(found.Ignored, name)
			continue
		}
		p := InspectedPartition{TopicPartition: tp}
		if p.ID, p.Epoch, err = commitlog.Identity(fsys, filepath.Join(path, name)); err != nil {
			return found, err
		}
		if p.Empty, err = commitlog.NeverHadRecords(fsys, filepath.Join(path, name)); err != nil {
			return found, err
		}
		if p.Tiered, err = commitlog.HasRemoteRecords(fsys, filepath.Join(path, name)); err != nil {
			return found, err
		}
		found.Partitions = append(found.Partitions, p)
	}
	return found, nil
}

// checkUnused returns an error if a broker runs with the log directory. A running broker holds the lock on the lock file, so
// checkUnused tries to take that lock, and releases it at once.
func checkUnused(fsys vfs.FS, path string) error {
	file := filepath.Join(path, lockFile)
	if _, err := fsys.Stat(file); err != nil {
		return nil // without the file nobody holds the lock, and Lock would create it
	}
	lock, err := fsys.Lock(file)
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("a broker runs with the log directory %s: stop it first", path)
	}
	if err != nil {
		return nil // the file cannot be locked at all, as on a read-only disk; assume that no broker uses it
	}
	return lock.Close()
}
