package storage

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// maxCheckpointBytes is the largest checkpoint file that is read. It has room for more than a
// million lines with the longest topic names.
const maxCheckpointBytes = 512 << 20

// load reads a checkpoint file. All entries count as stale, to be dropped, until their log is added. A missing file
// has no entries. If a power failure has damaged the file, its complete lines are used. Damaged
// recovery points are the exception: all of them are dropped, so that recovery checks each log as a whole.
func (c *checkpoints) load(kind checkpointKind) (map[protocol.TopicPartition]int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stale[kind] = map[protocol.TopicPartition]struct{}{}
	data, err := vfs.ReadFile(c.dir.fs, c.dir.join(checkpointFiles[kind]), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	offsets, err := parseCheckpoint(data)
	if err != nil {
		salvaged, ok := salvageCheckpoint(data)
		if !ok {
			return nil, fmt.Errorf("%s: %w", checkpointFiles[kind], err)
		}
		if kind == recoveryPoints {
			salvaged = nil
		}
		c.dir.logger.Warn("a checkpoint file is damaged, probably by a power failure: "+
			"its complete lines are used, and the logs are recovered",
			"file", c.dir.join(checkpointFiles[kind]), "lines", len(salvaged), "err", err)
		offsets = salvaged
		c.damaged[kind] = true
	}
	for tp := range offsets {
		c.stale[kind][tp] = struct{}{}
	}
	return offsets, nil
}

// readCheckpoint reads and parses a checkpoint file.
func readCheckpoint(fsys vfs.FS, path string) (map[protocol.TopicPartition]int64, error) {
	data, err := vfs.ReadFile(fsys, path, maxCheckpointBytes)
	if err != nil {
		return nil, err
	}
	return parseCheckpoint(data)
}
