package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// limitsFile has the offset limits of a log directory. It begins like one of Kafka's checkpoint files, and further entries may
// have been appended. A log without an entry has acknowledged only synced records. The first record creates the file, and a clean
// stop removes it. Kafka ignores it.
const limitsFile = "gracchus-offset-limits"

// savedLimits is the content of that file at the broker's start.
type savedLimits struct {
	limits     map[protocol.TopicPartition]int64
	areUnknown bool // any log may have acknowledged any offset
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
		return savedLimits{areUnknown: true}, nil
	}
	return savedLimits{limits: limits}, nil
}

// parseLimits returns the highest limit of each partition. The entries that the header counts must be intact, because they were
// written atomically. A damaged later one is from an append that a crash has interrupted, so no log has used it.
func parseLimits(data []byte) (map[protocol.TopicPartition]int64, error) {
	const headerLines = 2 // the version and the count
	lines := splitLines(data[:bytes.LastIndexByte(data, '\n')+1])
	if len(lines) < headerLines {
		return nil, fmt.Errorf("%w: it is cut off", errCheckpoint)
	}
	count, err := parseNumber(lines[1], int64(len(lines)-headerLines))
	if err != nil {
		return nil, fmt.Errorf("%w: count line: %w", errCheckpoint, err)
	}
	counted, appended := lines[:headerLines+count], lines[headerLines+count:]
	limits, err := parseCheckpoint(bytes.Join(counted, []byte("\n")))
	if err != nil {
		return nil, err
	}
	for _, line := range appended {
		if entry, err := parseCheckpointEntry(line); err == nil {
			limits[entry.tp] = max(limits[entry.tp], entry.offset)
		}
	}
	return limits, nil
}

// appendLimits durably adds entries to the file.
func (d *directory) appendLimits(entries []checkpointEntry) (err error) {
	var data []byte
	for _, e := range entries {
		data = appendCheckpointEntry(data, e)
	}
	f, err := d.fs.OpenFile(d.join(limitsFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(data, size); err != nil {
		return err
	}
	return f.Sync()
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

// load keeps the limits of the logs that were opened until these are idle, because kill -9 leaves records unsynced. It may leave
// the file unsynced too, so the logs use their limits only after a rewrite.
func (o *offsetLimits) load(saved savedLimits) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.outdated = saved.areUnknown || len(saved.limits) > 0
	for tp, limit := range saved.limits {
		if pl := o.dir.table.getInDir(o.dir, tp); pl != nil {
			o.entries[pl] = &limitEntry{limit: limit, headroom: minOffsetHeadroom, lastAppendAt: time.Now()}
		} else {
			o.stale[tp] = true
		}
	}
}
