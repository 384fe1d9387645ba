package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// maxCheckpointBytes limits the size of the text files of a log, such as the leader epoch checkpoint, when they are read.
const maxCheckpointBytes = 16 << 20

var errInvalidEpochsFile = errors.New("leader-epoch checkpoint is invalid")

// errEmptyEpochsFile is not always damage: Kafka creates the file empty. A power failure can also leave it empty.
var errEmptyEpochsFile = errors.New("leader-epoch checkpoint is empty")

// load reads the file. Errors include fs.ErrNotExist, errEmptyEpochsFile and errInvalidEpochsFile.
func (e *epochs) load() error {
	data, err := vfs.ReadFile(e.dir.fs, e.dir.join(epochsFile), maxCheckpointBytes)
	if err != nil {
		return err
	}
	if len(data) == 0 {
		return errEmptyEpochsFile
	}
	entries, err := parseEpochs(data)
	if err != nil {
		return &fs.PathError{Op: "read", Path: e.dir.join(epochsFile), Err: err}
	}
	e.set(entries)
	return nil
}

// write writes the file if it is outdated. It replaces the file as a whole, so that a crash leaves the old or the new list. The caller
// must have the directory synced.
func (e *epochs) write() error {
	if !e.dirty {
		return nil
	}
	if err := vfs.ReplaceFile(e.dir.fs, e.dir.join(epochsFile), formatEpochs(e.entries)); err != nil {
		return err
	}
	e.dirty = false
	return nil
}

// parseEpochs parses Kafka's checkpoint format: "0", the number of entries, and a line "epoch
// offset" for each. An empty file has no entries.
func parseEpochs(data []byte) ([]epochStart, error) {
	if len(data) == 0 {
		return nil, nil
	}
	lines := bytes.Split(bytes.TrimSuffix(data, []byte("\n")), []byte("\n"))
	if len(lines) < 2 || string(lines[0]) != "0" {
		return nil, fmt.Errorf("%w: no version 0", errInvalidEpochsFile)
	}
	count, err := strconv.Atoi(string(lines[1]))
	if err != nil || count != len(lines)-2 {
		return nil, fmt.Errorf("%w: the count is %q, but there are %d entries", errInvalidEpochsFile, lines[1], len(lines)-2)
	}
	entries := make([]epochStart, 0, count)
	for i, line := range lines[2:] {
		e, ok := parseEpochLine(line)
		if !ok {
			return nil, fmt.Errorf("%w: line %d is %q", errInvalidEpochsFile, i+3, line)
		}
		if i > 0 && (entries[i-1].epoch >= e.epoch || entries[i-1].offset > e.offset) {
			return nil, fmt.Errorf("%w: line %d does not ascend", errInvalidEpochsFile, i+3)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// parseEpochLine parses a line "epoch offset". ok is false unless both are numbers that are not negative.
func parseEpochLine(line []byte) (e epochStart, ok bool) {
	first, second, found := bytes.Cut(line, []byte(" "))
	if !found {
		return e, false
	}
	epoch, err := strconv.ParseInt(string(first), 10, 32)
	if err != nil || epoch < 0 {
		return e, false
	}
	offset, err := strconv.ParseInt(string(second), 10, 64)
	if err != nil || offset < 0 {
		return e, false
	}
	return epochStart{int32(epoch), offset}, true
}

func formatEpochs(entries []epochStart) []byte {
	b := fmt.Appendf(nil, "0\n%d\n", len(entries))
	for _, e := range entries {
		b = fmt.Appendf(b, "%d %d\n", e.epoch, e.offset)
	}
	return b
}

// scrubEpochsFile writes the file anew if the disk has changed it. The next start would depend on it.
func (m *Metadata) scrubEpochsFile() error {
	if m.epochs.compareFile(m.epochs.all()) == nil {
		return nil
	}
	m.mu.Lock() // the list may just be changing
	defer m.mu.Unlock()
	if m.epochs.dirty || m.status.checkOpen() != nil {
		return nil
	}
	difference := m.epochs.compareFile(m.epochs.entries)
	if !errors.Is(difference, errInvalidEpochsFile) {
		return difference
	}
	m.reportRewritten(epochsFile, difference, "the file is written anew")
	m.epochs.dirty = true
	return m.saveEpochs()
}

// compareFile returns an error that wraps errInvalidEpochsFile unless the file has these entries.
func (e *epochs) compareFile(entries []epochStart) error {
	data, err := vfs.ReadFile(e.dir.fs, e.dir.join(epochsFile), maxCheckpointBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored, err := parseEpochs(data)
	if err == nil && !slices.Equal(stored, entries) {
		return fmt.Errorf("%w: it has changed", errInvalidEpochsFile)
	}
	return err
}
