package storage

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// History says which stored formats the log directories of a broker have had. It lasts until this broker loads the logs.
type History int

// The file of doubts shows the history, because a broker writes it before any checkpoint or new log.
const (
	NeverLoaded    History = iota // the directories are new
	BeforeFormat10                // they have no file of doubts: only Kafka has loaded them, or the formats 1 to 9
	Formats10To13                 // that file names no format
	SinceFormat14
)

// History returns the latest history of any online directory.
func (ds Directories) History() (History, error) {
	latest := NeverLoaded
	for d := range ds.online() {
		history, err := d.history()
		if err != nil {
			return NeverLoaded, err
		}
		latest = max(latest, history)
	}
	return latest, nil
}

func (d *directory) history() (History, error) {
	// Nearly every start finds this file, and so need not list all logs.
	_, err := d.fs.Stat(d.join(doubtsFileName))
	if err == nil {
		return d.historyOfDoubts(), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return NeverLoaded, err
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return NeverLoaded, fmt.Errorf("list %s: %w", d.path, err)
	}
	for _, entry := range entries {
		_, _, nameErr := parseDirName(entry.Name())
		isLog := entry.IsDir() && nameErr == nil
		if isLog || entry.Name() == recoveryPointFile {
			return BeforeFormat10, nil
		}
	}
	return NeverLoaded, nil
}

// historyOfDoubts takes a file that it cannot read for a current one, which changes nothing. The load of the logs reports it.
func (d *directory) historyOfDoubts() History {
	data, err := vfs.ReadFile(d.fs, d.join(doubtsFileName), maxCheckpointBytes)
	if err != nil {
		return SinceFormat14
	}
	if saved, err := parseDoubts(data); err != nil || saved.Format > 0 {
		return SinceFormat14
	}
	return Formats10To13
}
