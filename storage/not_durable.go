package storage

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// After a power failure, the start must know which logs have acknowledged unsynced records. Their settings do not tell, because those
// can change while the broker is down. So the file of doubts lists the logs that are not durable.

// setDurable takes a log off that list, or puts it there. The file is saved in the background.
func (d *Doubts) setDurable(tp protocol.TopicPartition, isDurable bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.notDurable[tp] == !isDurable {
		return
	}
	if isDurable {
		delete(d.notDurable, tp)
	} else {
		d.notDurable[tp] = true
	}
	d.saveSoon()
}

func (d *Doubts) listsAsNotDurable(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.notDurable[tp]
}

// updateDurability keeps the list right for a log that is new, or has new settings.
func (f *flusher) updateDurability(pl *partitionLog) error {
	isDurable := pl.log.Durability.IsOn()
	if isDurable && f.doubts.listsAsNotDurable(pl.tp) {
		if err := pl.log.Durability.Sync(); err != nil {
			return err
		}
	}
	f.doubts.setDurable(pl.tp, isDurable)
	return nil
}

// noteNotDurable takes the list of the last process from one directory. file is its file of doubts.
func (l *loader) noteNotDurable(d *directory, file fileContent) {
	if d.lastStopClean {
		return
	}
	ofOldFormat, err := d.readLimitsFile()
	d.failUnlessFull(err)
	for _, tp := range slices.Concat(file.notDurable, ofOldFormat) {
		l.notDurable[tp] = true
	}
}

// wasNotDurable reports whether the last process may have acknowledged unsynced records of a log. Its list may lack a log that had just
// stopped being durable, so the settings count too. A directory without a journal is Kafka's, or of an earlier format.
func (l *loader) wasNotDurable(d *directory, tp protocol.TopicPartition) bool {
	return l.notDurable[tp] || l.journals[d].Exists && !l.configs[tp.Topic].IsDurable()
}

// limitsFile is where the formats 15 to 20 have that list, as lines like those of a checkpoint file.
const limitsFile = "gracchus-offset-limits"

// readLimitsFile returns the logs in that file. It leaves out the lines that are no entries.
func (d *directory) readLimitsFile() (logs []protocol.TopicPartition, err error) {
	data, err := vfs.ReadFile(d.fs, d.join(limitsFile), maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, line := range splitLines(data) {
		if entry, err := parseCheckpointEntry(line); err == nil {
			logs = append(logs, entry.tp)
		}
	}
	return logs, err
}

// removeLimitsFile must follow the saving of the doubts, because the file is evidence for them.
func (d *directory) removeLimitsFile() error {
	if err := d.fs.Remove(d.join(limitsFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
