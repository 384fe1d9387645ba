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

var errOlderCheckpoint = errors.New("it is an older version than the other checkpoint files name")

// withoutEntries tells the operator what a log does without its entry in each file.
var withoutEntries = [checkpointKinds]string{
	recoveryPoints: "After a crash, a log without an entry is recovered from its beginning.",
	logStarts:      "A log without an entry gets its start offset from the other replicas. If it has none and was trimmed, trim it again.",
	highWatermarks: "Replication restores the high watermark of a log without an entry.",
	cleanerOffsets: "A log without an entry is compacted again from its start.",
}

type loadedCheckpoint struct {
	checkpointContent       // only what may be used
	damage            error // what is wrong with the file, or nil
	isMalformed       bool  // it cannot be parsed, and has no checksum
}

// load reads the checkpoint files, and reports the damaged ones. All entries count as stale, to be dropped, until their log is added.
// needsRecovery means that a file is malformed, so that nothing shows whether the last stop has completed its writes.
func (c *checkpoints) load() (offsets *checkpointOffsets, needsRecovery bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var files [checkpointKinds]loadedCheckpoint
	for kind := range checkpointKinds {
		files[kind], err = c.loadFile(kind)
		if err != nil {
			return nil, false, err
		}
		c.serials = c.serials.merge(files[kind].serials)
	}
	offsets = &checkpointOffsets{}
	for kind, file := range files {
		if file.hasChecksum() && file.serials[kind] < c.serials[kind] {
			file = loadedCheckpoint{damage: errOlderCheckpoint}
		}
		if file.damage != nil {
			c.dir.noteRepairedFile(checkpointFiles[kind], file.damage,
				fmt.Sprintf("The file is written anew, with %d of its entries. %s", len(file.offsets), withoutEntries[kind]))
		}
		lacksChecksum := len(file.offsets) > 0 && !file.hasChecksum()
		c.wasDamaged[kind] = file.damage != nil
		c.mustRewrite[kind] = file.damage != nil || lacksChecksum
		c.stale[kind] = map[protocol.TopicPartition]struct{}{}
		for tp := range file.offsets {
			c.stale[kind][tp] = struct{}{}
		}
		offsets[kind] = file.offsets
		needsRecovery = needsRecovery || file.isMalformed
	}
	return offsets, needsRecovery, nil
}

// loadFile reads one file. A missing file has no entries. Neither has one with a wrong checksum, because any of them could be too high.
// If a file without a checksum is malformed, its complete lines are used. Recovery points are the exception: all of them are
// dropped, so that recovery checks each log as a whole.
func (c *checkpoints) loadFile(kind checkpointKind) (loadedCheckpoint, error) {
	data, err := vfs.ReadFile(c.dir.fs, c.dir.join(checkpointFiles[kind]), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return loadedCheckpoint{}, nil
	}
	if err != nil {
		return loadedCheckpoint{}, err
	}
	content, damage := checkAndParseCheckpoint(data)
	if damage == nil || errors.Is(damage, errChecksum) {
		return loadedCheckpoint{checkpointContent: content, damage: damage}, nil
	}
	salvaged, ok := salvageCheckpoint(data)
	if !ok {
		return loadedCheckpoint{}, fmt.Errorf("%s: %w", checkpointFiles[kind], damage)
	}
	if kind == recoveryPoints {
		salvaged = nil
	}
	return loadedCheckpoint{checkpointContent: checkpointContent{offsets: salvaged}, damage: damage, isMalformed: true}, nil
}

func readCheckpoint(fsys vfs.FS, path string) (checkpointContent, error) {
	data, err := vfs.ReadFile(fsys, path, maxCheckpointBytes)
	if err != nil {
		return checkpointContent{}, err
	}
	return checkAndParseCheckpoint(data)
}
