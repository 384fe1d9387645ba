package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// limitsFile has the offset limits of a log directory, in the format of Kafka's checkpoint files. A log without an entry has
// acknowledged only synced records. The first append creates the file, and a clean stop removes it. Kafka ignores it.
const limitsFile = "gracchus-offset-limits"

// savedLimits is the content of that file at the broker's start.
type savedLimits struct {
	limits    map[protocol.TopicPartition]int64
	isDamaged bool // any log may have had a limit
}

// loadLimits reads the file. A clean stop has synced all logs, so a file that is still there is from an earlier crash. Kafka
// leaves it behind, for example.
func (d *directory) loadLimits() (savedLimits, error) {
	data, err := vfs.ReadFile(d.fs, d.join(limitsFile), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return savedLimits{}, nil
	}
	if err != nil {
		return savedLimits{}, err
	}
	if d.lastStopClean {
		return savedLimits{}, d.removeLimits()
	}
	limits, err := parseLimits(data)
	if err != nil {
		d.logger.Warn("a file is damaged; after a reboot, the logs in its directory may have lost any number of records",
			"file", d.join(limitsFile), "err", err)
		return savedLimits{isDamaged: true}, nil
	}
	return savedLimits{limits: limits}, nil
}

// parseLimits is stricter than parseCheckpoint. A file that is cut off must not pass for one with fewer or lower limits.
func parseLimits(data []byte) (map[protocol.TopicPartition]int64, error) {
	const headerLines = 2
	if len(splitLines(data)) < headerLines || data[len(data)-1] != '\n' {
		return nil, fmt.Errorf("%w: it is cut off", errCheckpoint)
	}
	return parseCheckpoint(data)
}

// writeLimits replaces the file. It leaves out the entries with the offset 0.
func (d *directory) writeLimits(entries []checkpointEntry) error {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e checkpointEntry) bool { return e.offset == 0 })
	slices.SortFunc(entries, func(a, b checkpointEntry) int { return a.tp.Compare(b.tp) })
	data := appendCheckpointHeader(nil, len(entries))
	for _, e := range entries {
		data = appendCheckpointEntry(data, e)
	}
	if err := vfs.WriteFileAtomic(d.fs, d.join(limitsFile), data); err != nil {
		return fmt.Errorf("write %s: %w", limitsFile, storageError(err))
	}
	return nil
}

func (d *directory) removeLimits() error {
	err := d.fs.Remove(d.join(limitsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// load takes over the limits of the logs that were opened. They keep them until they are idle, because kill -9 leaves
// records unsynced.
func (o *offsetLimits) load(saved savedLimits) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.outdated = saved.isDamaged
	for tp, limit := range saved.limits {
		pl := o.dir.table.getInDir(o.dir, tp)
		if pl == nil {
			o.stale[tp] = true
			o.outdated = true
			continue
		}
		o.entries[pl] = &limitEntry{headroom: minOffsetHeadroom, lastAppendAt: time.Now()}
		o.apply(pl, limit)
	}
}
