package commitlog

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A log finds its entries in the journal by a random number, which is in the name of an empty file in its directory. So entries end
// with the directory of a log that is deleted or moved. To remove the file voids them too, and needs no room on the disk.

// journalIDPrefix is followed by the number in hexadecimal digits.
const journalIDPrefix = "gracchus-journal-"

func journalIDFile(number uint64) string { return fmt.Sprintf("%s%016x", journalIDPrefix, number) }

// parseJournalIDFile returns 0 for any other name.
func parseJournalIDFile(name string) uint64 {
	digits, hasPrefix := strings.CutPrefix(name, journalIDPrefix)
	if !hasPrefix {
		return 0
	}
	number, err := strconv.ParseUint(digits, 16, 64)
	if err != nil || journalIDFile(number) != name {
		return 0
	}
	return number
}

// setNumber takes the number of the log's journalIDFile, or 0. The caller holds mu, or loads the log. The id also depends on the
// partition, because an operator may have copied the directory of another one.
func (d *Durability) setNumber(number uint64) {
	partition := fnv.New64a()
	partition.Write([]byte(d.status.partition.String()))
	d.runMu.Lock()
	defer d.runMu.Unlock()
	d.number = number
	d.id = journal.LogID(number ^ partition.Sum64())
}

// UsesJournal reports whether the log has an id in the journal, and so may have entries there.
func (d *Durability) UsesJournal() bool {
	d.runMu.Lock()
	defer d.runMu.Unlock()
	return d.number != 0
}

// join gives a durable log its journalIDFile before an append, and lets m sync the directory. That also makes the names of the
// partition's directory and of its topic id durable, so a replay never has to create a log. The caller holds mu.
func (d *Durability) join(m *Metadata) error {
	if !d.IsOn() {
		return nil
	}
	if d.number != 0 {
		if m.writePending && !m.idSaved { // a crash has kept the log's number, and lost its topic id
			m.syncDirBeforeAppend()
		}
		return nil
	}
	var random [8]byte
	rand.Read(random[:])
	number := binary.BigEndian.Uint64(random[:]) | 1
	err := d.dir.touch(journalIDFile(number))
	if vfs.IsNoSpace(err) { // the append goes around the journal
		return nil
	}
	if err != nil {
		return d.status.storageError("append", err)
	}
	m.syncDirBeforeAppend()
	d.setNumber(number)
	return nil
}

// leave voids the log's entries before a truncation, because a replay would bring the removed batches back. The records that stay
// need a sync first. The caller holds syncMu and mu.
func (d *Durability) leave() error {
	if d.number != 0 {
		if err := d.flusher.syncRecordsLocked(); err != nil {
			return err
		}
		if err := d.dir.remove(journalIDFile(d.number)); err != nil {
			return err
		}
		if err := d.dir.syncOrFail(); err != nil {
			return err
		}
		d.setNumber(0)
	}
	d.runMu.Lock()
	defer d.runMu.Unlock()
	d.runFrom = 0
	d.runTo = 0
	d.end.Store(0)
	d.requested.Store(0)
	return nil
}
