package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Rename says that the log of one partition becomes the log of a partition of another topic.
type Rename struct {
	From, To protocol.TopicPartition
	ID       protocol.TopicID // the id of the other topic
}

// CheckpointFiles returns the names of the files in a log directory that RenamePartitions replaces.
func CheckpointFiles() []string { return slices.Clone(checkpointFiles[:]) }

// RenamePartitions gives logs in the log directory dir another topic, while their broker is stopped. It has three steps, so
// that each log still has its checkpoint entries if it is interrupted:
//
//  1. It copies each log's entries in the checkpoint files to the new name.
//  2. It gives each log its new topic id, and then renames its directory.
//  3. It removes the entries under the old names.
func RenamePartitions(fsys vfs.FS, dir string, renames []Rename) error {
	for _, r := range renames {
		to := filepath.Join(dir, r.To.String())
		if _, err := fsys.Stat(to); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("rename partition %v: %s is in the way; move it elsewhere", r.From, to)
		}
	}
	err := editCheckpoints(fsys, dir, func(offsets map[protocol.TopicPartition]int64) {
		for _, r := range renames {
			delete(offsets, r.To) // an entry of an earlier partition with that name must not apply to this log
			if offset, ok := offsets[r.From]; ok {
				offsets[r.To] = offset
			}
		}
	})
	if err != nil {
		return err
	}
	for _, r := range renames {
		from := filepath.Join(dir, r.From.String())
		if err := commitlog.ReplaceTopicID(fsys, from, r.ID); err != nil {
			return fmt.Errorf("rename partition %v: %w", r.From, err)
		}
		if err := fsys.Rename(from, filepath.Join(dir, r.To.String())); err != nil {
			return fmt.Errorf("rename partition %v: %w", r.From, err)
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	return editCheckpoints(fsys, dir, func(offsets map[protocol.TopicPartition]int64) {
		for _, r := range renames {
			delete(offsets, r.From)
		}
	})
}

// editCheckpoints changes the entries of each checkpoint file. It leaves a damaged file to the broker's recovery.
func editCheckpoints(fsys vfs.FS, dir string, edit func(map[protocol.TopicPartition]int64)) error {
	for _, name := range checkpointFiles {
		path := filepath.Join(dir, name)
		content, err := readCheckpoint(fsys, path)
		missingOrDamaged := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errCheckpoint)
		if err != nil && !missingOrDamaged {
			return err
		}
		offsets := content.offsets
		if len(offsets) == 0 { // the file is missing, damaged or empty
			continue
		}
		edit(offsets)
		data := appendCheckpointHeader(nil, len(offsets))
		for _, tp := range slices.SortedFunc(maps.Keys(offsets), protocol.TopicPartition.Compare) {
			data = appendCheckpointEntry(data, checkpointEntry{tp, offsets[tp]})
		}
		if content.hasChecksum() && len(offsets) > 0 {
			data = content.serials.seal(data)
		}
		if err := vfs.WriteFileAtomic(fsys, path, data); err != nil {
			return err
		}
	}
	return nil
}
