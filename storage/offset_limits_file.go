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
// stop removes it. Kafka ignores it. The entries of each write end with a trailer, which has their checksum.
const limitsFile = "gracchus-offset-limits"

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
		d.noteRepairedFile(limitsFile, err,
			"The file is written anew. If the host has rebooted, the logs in its directory may have lost any number of records.")
		return savedLimits{areUnknown: true}, nil
	}
	return savedLimits{limits: limits}, nil
}

// parseLimits returns the highest limit of each partition. The entries that the header counts must be intact, because they were
// written atomically. A damaged later one is from an append that a crash has interrupted, so no log has used it.
func parseLimits(data []byte) (map[protocol.TopicPartition]int64, error) {
	lines := splitLines(data[:bytes.LastIndexByte(data, '\n')+1])
	if len(lines) < checkpointHeaderLines {
		return nil, fmt.Errorf("%w: it is cut off", errCheckpoint)
	}
	count, err := parseNumber(lines[1], int64(len(lines)-checkpointHeaderLines))
	if err != nil {
		return nil, fmt.Errorf("%w: count line: %w", errCheckpoint, err)
	}
	counted, appended := lines[:checkpointHeaderLines+count], lines[checkpointHeaderLines+count:]
	limits, err := parseCheckpoint(bytes.Join(counted, []byte("\n")))
	if err != nil {
		return nil, err
	}
	if err := checkLimitTrailers(data); err != nil {
		return nil, err
	}
	for _, line := range appended {
		if entry, err := parseCheckpointEntry(line); err == nil {
			limits[entry.tp] = max(limits[entry.tp], entry.offset)
		}
	}
	return limits, nil
}

// checkLimitTrailers checks the entries of each write against its trailer. A crash can cut the last write short, or leave zeros in it.
func checkLimitTrailers(data []byte) error {
	entries := bytes.SplitAfterN(data, []byte("\n"), checkpointHeaderLines+1)[checkpointHeaderLines]
	begin, end := 0, 0 // of the write that is being read
	for line := range bytes.Lines(entries) {
		end += len(line)
		if !hasTrailer(line) {
			continue
		}
		write := entries[begin:end]
		begin = end
		mayBeTorn := end == len(entries) && (!bytes.HasSuffix(write, []byte("\n")) || bytes.IndexByte(write, 0) >= 0)
		if _, err := cutTrailer(write, nil); err != nil && !mayBeTorn {
			return err
		}
	}
	return nil
}

// formatLimits returns the lines of one write.
func formatLimits(entries []checkpointEntry) (lines []byte) {
	if len(entries) == 0 {
		return nil
	}
	for _, e := range entries {
		lines = appendCheckpointEntry(lines, e)
	}
	return appendTrailer(lines[:len(lines)-len("\n")])
}

// appendLimits durably adds entries to the file.
func (d *directory) appendLimits(entries []checkpointEntry) (err error) {
	f, err := d.fs.OpenFile(d.join(limitsFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	if _, err := f.WriteAt(formatLimits(entries), size); err != nil {
		return err
	}
	return f.Sync()
}

// writeLimits replaces the file. It leaves out the entries with the offset 0.
func (d *directory) writeLimits(entries []checkpointEntry) error {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e checkpointEntry) bool { return e.offset == 0 })
	slices.SortFunc(entries, func(a, b checkpointEntry) int { return a.tp.Compare(b.tp) })
	data := appendCheckpointHeader(nil, len(entries))
	data = append(data, formatLimits(entries)...)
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
	o.mu.Take()
	defer o.mu.Release()
	o.outdated = saved.areUnknown || len(saved.limits) > 0
	for tp, limit := range saved.limits {
		if pl := o.dir.table.getInDir(o.dir, tp); pl != nil {
			o.entries[pl] = &limitEntry{limit: limit, headroom: minOffsetHeadroom, lastAppendAt: time.Now()}
		} else {
			o.stale[tp] = true
		}
	}
}
