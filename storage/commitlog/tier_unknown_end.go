package commitlog

import "github.com/gracchus-mq/gracchus/protocol/record"

// A replica that has lost a tiered log gets a new, empty one. The new log does not know where the partition ends, and must not
// reuse the offsets of the records in remote storage. So the replica serves nobody until it has learned the end from the leader
// or from remote storage, and has called ConfirmEnd.
//
// The empty file unknownEndFile keeps this state across restarts. The file is durable before the first segment exists, and
// its removal is durable before the first record is appended.

// EndUnknown reports whether the log has yet to learn the partition's end. Unless IsShort is true, the log was created for an existing
// partition, and has no local records, except for transaction markers.
func (t *Tier) EndUnknown() bool { return t.tierState.endUnknown.Load() || t.IsShort() }

// MarkShort sets EndUnknown for a log that may have lost its last records, which remote storage may have. A restart forgets it.
func (t *Tier) MarkShort() { t.tierState.isShort.Store(!t.tierState.endUnknown.Load()) }

// IsShort reports whether MarkShort is the reason for EndUnknown.
func (t *Tier) IsShort() bool { return t.tierState.isShort.Load() }

// ConfirmEnd durably clears EndUnknown. Errors wrap kerr.KafkaStorageError.
func (t *Tier) ConfirmEnd() error {
	if !t.EndUnknown() {
		return nil
	}
	if wasShort := t.tierState.isShort.Swap(false); wasShort { // there is no file
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil {
		return err
	}
	if err := t.dir.remove(unknownEndFile); err != nil {
		return t.status.failUnlessFull("removing "+unknownEndFile, err)
	}
	if err := t.dir.syncOrFail(); err != nil {
		return err
	}
	t.tierState.endUnknown.Store(false)
	return nil
}

// loadUnknownEnd sets Tier.EndUnknown while the log is opened. hasFile says whether the directory has unknownEndFile. Call
// it before a log without segments gets its first one.
func (ld *loader) loadUnknownEnd(hasFile bool) error {
	l := ld.log
	tiered := l.tierState.loadsAsTiered()
	if tiered && ld.options.PartitionExisted && len(l.segments.list()) == 0 { // a new log for an old partition
		l.tierState.endUnknown.Store(true)
		if err := l.dir.touch(unknownEndFile); err != nil {
			return err
		}
		return l.dir.syncOrFail()
	}
	if !hasFile {
		return nil
	}
	l.tierState.endUnknown.Store(true)
	// The file is obsolete if the log is no longer tiered, or if it has records. It can have records if Apache Kafka, which
	// ignores the file, has run on this directory meanwhile.
	hasRecords, err := ld.hasRecords()
	if err != nil {
		return err
	}
	if hasRecords || !tiered {
		return l.Tier.ConfirmEnd()
	}
	return nil
}

// hasRecords reports whether a segment has anything but control batches.
func (ld *loader) hasRecords() (bool, error) {
	isData := func(h header, head []byte) bool { return h.magic < 2 || !record.Batch(head).IsControl() }
	for _, s := range ld.log.segments.list() {
		if _, found, err := s.file.findBatch(0, s.size.Load(), isData); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
