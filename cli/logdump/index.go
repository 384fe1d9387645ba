package logdump

import (
	"strings"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// examineIndex examines an index file, and compares its entries with the segment beside it. It reports only the
// first wrong entry, because a broker rebuilds the whole file anyway.
func (d *Dump) examineIndex(f *fileReader, name fileName, scope dumpScope) {
	if name.base < 0 {
		d.reportUnexamined(0, "the name of an index must be the offset of its segment, with 20 digits")
		return
	}
	// x compares the entries with the batch headers of the segment, which x.cursor reads.
	x := indexCheck{base: name.base, latestOffset: -1, latestValue: -1}
	logPath := strings.TrimSuffix(d.path, name.suffix+name.state) + ".log" + name.state
	log, err := openFileReader(logPath)
	if err == nil {
		defer log.close()
		x.cursor.log = log
	}
	d.examineEntries(f, &x, x.formatOf(name.suffix))
	wasCompared := x.cursor.hasSegment() && x.cursor.log.err == nil
	if !wasCompared && scope == singleFile { // a dump of the whole directory reports the segment's problem itself
		d.reportUnexamined(0, "the index was not compared with its segment, which is missing, unreadable or damaged; name the directory")
	}
}

// examineEntries checks the entries of the index f, and shows those that the user has asked for.
func (d *Dump) examineEntries(f *fileReader, x *indexCheck, format entryFormat) {
	entrySize := format.entrySize
	hasReportedDamage := false
	for position := int64(0); position < f.size && d.showErr == nil; position += entrySize {
		entry := f.read(position, entrySize)
		if int64(len(entry)) < entrySize {
			d.reportDamage(f, position, int64(len(entry)), "the file ends within an entry")
			return
		}
		if isZero(entry) {
			if position == 0 {
				// Zeros in the first entry may be unused space, or a real entry. So skip them, and let the next entry decide.
				continue
			}
			// The index of an active segment is preallocated with zeros, so this is the end, unless further entries follow.
			if !hasReportedDamage && isHoleInIndex(f, position, entrySize) {
				d.reportDamage(f, position, entrySize, "the index has zeros in the place of an entry")
			}
			return
		}
		fields, complaint := format.check(entry) // also advances x to this entry
		if x.latestOffset >= d.From && x.latestOffset <= d.To {
			d.show(Batches, format.kind, fields...)
		}
		if complaint != "" && !hasReportedDamage {
			hasReportedDamage = true
			d.reportDamage(f, position, entrySize, "%s", complaint)
		}
	}
}

// isHoleInIndex reports whether the entry at position stays empty, although entries follow it. It looks only at the next block
// and at the last entry, because an active index has megabytes of zeros.
func isHoleInIndex(f *fileReader, position, entrySize int64) bool {
	if isZero(f.read(position, blockSize)) && isZero(f.read(f.size-entrySize, entrySize)) {
		return false
	}
	// Read the empty entry again, bypassing the buffer: a running broker may have written it and the later ones meanwhile.
	again := make([]byte, entrySize)
	_, err := f.file.ReadAt(again, position)
	return err == nil && isZero(again)
}

// examineSnapshot examines a file with the state of producers.
func (d *Dump) examineSnapshot(f *fileReader) {
	if f.size > int64(d.MaxBatch) {
		d.reportUnexamined(0, "the snapshot has more than %d bytes; raise --max-batch-bytes", d.MaxBatch)
		return
	}
	producers, err := producerstate.Decode(f.read(0, f.size))
	if err != nil {
		d.reportDamage(f, 0, f.size, "%v", err)
	}
	for _, p := range producers {
		if p.IsGap() {
			continue
		}
		fields := []Field{
			{"producerId", p.ID},
			{"producerEpoch", p.Epoch},
			{"lastSequence", p.LastSequence()},
			{"lastTimestamp", timeText(p.LastTimestamp)},
			{"coordinatorEpoch", p.CoordinatorEpoch},
		}
		if p.TxnFirstOffset >= 0 {
			fields = append(fields, Field{"openSinceOffset", p.TxnFirstOffset})
		}
		d.show(Batches, "producer", fields...)
	}
}
