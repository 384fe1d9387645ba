package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// SavedOffsets has the entries of the checkpoint files of a log directory.
type SavedOffsets struct {
	RecoveryPoints map[protocol.TopicPartition]int64 // the records below these offsets are durable
	LogStarts      map[protocol.TopicPartition]int64
	HighWatermarks map[protocol.TopicPartition]int64
	Cleaned        map[protocol.TopicPartition]int64 // compaction has reached these offsets
}

// ReadSavedOffsets reads the checkpoint files of a log directory. It may be called while a broker uses the directory. A missing
// file has no entries. If a file cannot be read, it returns that error together with the entries of the other files.
func ReadSavedOffsets(fsys vfs.FS, dir string) (SavedOffsets, error) {
	var all checkpointOffsets // one map for each kind of checkpoint file
	var errs []error
	for kind, name := range checkpointFiles {
		content, err := readCheckpoint(fsys, filepath.Join(dir, name))
		all[kind] = content.offsets
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	saved := SavedOffsets{
		RecoveryPoints: all[recoveryPoints],
		LogStarts:      all[logStarts],
		HighWatermarks: all[highWatermarks],
		Cleaned:        all[cleanerOffsets],
	}
	return saved, errors.Join(errs...)
}
