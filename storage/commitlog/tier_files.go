package commitlog

import (
	"errors"
	"io"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// This file opens a sealed segment for its upload.

// SealedFiles has all that remote storage keeps of a segment, in Kafka's formats.
type SealedFiles struct {
	// Base is the segment's base offset. If empty segments come directly before it, Base is that of the first of them, because the
	// remote segment covers their offsets too. Next is the base offset of the segment's successor.
	Base, Next   int64
	MaxTimestamp int64 // the newest timestamp in the segment, or the file's modification time if no record has one
	// Log has the batches. It stays readable until Release, even if retention deletes the segment. A truncation would change
	// it. So a remote segment is valid only if this broker has led without interruption from Open to the end of the upload.
	Log                    *io.SectionReader
	OffsetIndex, TimeIndex []byte
	Snapshot               []byte // the producers' state at Next
	Epochs                 []byte // all leader epochs of the log below Next
	TxnIndex               []byte // nil if the segment aborts no transaction

	file    *cachedFile
	segment *segment
	reader  *Reader
}

// Verify checks the batches and the indexes, so that no damage reaches remote storage. It calls pause between its steps. The error
// wraps ErrDamaged or kerr.KafkaStorageError.
func (f *SealedFiles) Verify(pause func()) error {
	rd, s := f.reader, f.segment
	if err := f.checkUndamaged(); err != nil {
		return err
	}
	view, err := rd.openView(s)
	if err != nil {
		return rd.status.storageError("checking a segment for its copy", err)
	}
	defer view.close()
	var sincePause int64
	err = view.scrub(s.base, f.Next, func(_, bytes int64) bool {
		if sincePause += bytes; sincePause >= verifierChunk {
			sincePause = 0
			pause()
		}
		return true
	})
	if err != nil {
		return rd.status.storageError("checking a segment for its copy", err)
	}
	if err := f.checkUndamaged(); err != nil {
		return err
	}
	_, err = rd.AbortedTransactions(max(s.base, rd.offsets.localStart()), f.Next)
	return err
}

// checkUndamaged returns an error if the segment is damaged, or if its producer snapshot may lack damaged batches.
func (f *SealedFiles) checkUndamaged() error {
	for _, d := range f.reader.knownDamage() {
		if d.Segment == f.segment.base {
			return f.reader.damageError(d)
		}
	}
	if d := f.reader.findLeftOut(0, f.Next); d != nil {
		return f.reader.damageError(*d)
	}
	if f.reader.segments.dropped(f.segment) { // a repair may have ended the damage that these files have
		return f.reader.status.storageError("checking a segment for its copy", errReplaced)
	}
	return nil
}

// Release releases the segment's file. It may be called more than once.
func (f *SealedFiles) Release() {
	if f.file != nil {
		f.file.release()
		f.file = nil
	}
}

// Open returns the first local segment that has records at or above the given offset. It returns nil if that segment is the
// active one, or reaches above the last stable offset.
//
// Compaction leaves empty segments. These get no remote segment of their own, because Aiven's tiered storage plugin for Kafka,
// which uses the same format, cannot read an empty one. The result covers their offsets instead, so that the remote segments
// have no gap.
//
// Open makes the segment durable first. Otherwise a power loss could destroy records that remote storage has, and
// the log would use their offsets again. Errors wrap kerr.KafkaStorageError.
func (t *Tier) Open(from int64) (*SealedFiles, error) {
	s, base, ok := t.candidate(from)
	if !ok {
		return nil, nil
	}
	return t.syncAndOpen(s, base, nil)
}

// syncAndOpen makes a segment durable and opens it. It returns nil if the segment has been removed meanwhile. base is the offset at
// which the remote segment begins.
//
// The argument part is nil if the whole segment is uploaded. OpenStablePart (tier_part.go) opens only the batches below the last
// stable offset, to free full disks. Then part describes these batches, and s has been shortened to end with them.
func (t *Tier) syncAndOpen(s Sealed, base int64, part *firstBatches) (*SealedFiles, error) {
	if err := t.appender.flusher.Sync(s.NextOffset); err != nil {
		return nil, err
	}
	f, err := t.collectFiles(s, base, part)
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, errRemoved), t.segments.dropped(s.segment):
		return nil, nil
	}
	return nil, t.status.storageError("opening a segment for its copy", err)
}

// candidate finds the segment for Open, and the offset at which its remote segment begins.
func (t *Tier) candidate(from int64) (s Sealed, base int64, ok bool) {
	list := t.segments.list()
	stable := t.producers.lastStableOffset()
	from = max(from, t.offsets.start.Load())
	first := max(0, indexOfSegment(list, from))
	// Segment i is sealed if it has a successor, and is stable if that successor begins at or below the last stable offset.
	for i := first; i+1 < len(list) && list[i+1].base <= stable; i++ {
		if s := t.appender.reader.sealedAt(list, i); s.Size > 0 {
			return s, list[first].base, true
		}
	}
	return Sealed{}, 0, false
}

// collectFiles reads the indexes, the epochs and the snapshot of a segment, and opens its file. Its arguments are those of syncAndOpen.
func (t *Tier) collectFiles(s Sealed, base int64, part *firstBatches) (f *SealedFiles, err error) {
	f = &SealedFiles{Base: base, Next: s.NextOffset, file: &s.segment.file, segment: s.segment, reader: s.reader}
	f.Epochs = formatEpochs(epochsBelow(t.metadata.epochs.all(), f.Next))
	if f.MaxTimestamp, err = s.NewestTimestamp(); err != nil {
		return nil, err
	}
	if f.OffsetIndex, err = s.segment.indexes().offsets.bytes(); err != nil {
		return nil, err
	}
	if f.TimeIndex, err = s.segment.indexes().times.bytes(); err != nil {
		return nil, err
	}
	if f.TxnIndex, err = s.segment.indexes().txns.bytes(); err != nil {
		return nil, err
	}
	if part == nil {
		f.Snapshot, err = t.readOrRepairSnapshot(f.Next)
	} else {
		part.trim(f, s.BaseOffset)
		f.Snapshot, err = t.stateInsideSegment(s)
	}
	if err != nil {
		return nil, err
	}
	// Index entries have offsets relative to the base offset, so they must change if the remote segment begins before the local
	// one.
	if shift := s.BaseOffset - base; shift > 0 {
		const timestampSize = 8 // a time index entry has its offset after the timestamp; an offset index entry begins with it
		f.OffsetIndex = shiftIndex(f.OffsetIndex, offsetEntrySize, 0, shift)
		f.TimeIndex = shiftIndex(f.TimeIndex, timeEntrySize, timestampSize, shift)
	}
	file, err := f.file.acquire()
	if err != nil {
		return nil, err
	}
	// If the segment was removed meanwhile, its missing transaction index was read above as an empty one, without an error.
	if t.segments.dropped(s.segment) {
		f.Release()
		return nil, errRemoved
	}
	f.Log = io.NewSectionReader(file, 0, s.Size)
	return f, nil
}

// shiftIndex returns an index for a base offset that is lower by shift. Each entry has its relative offset at byte position at.
// The result ends before the first entry whose offset no longer fits into an int32. Readers find later offsets by reading the batches.
func shiftIndex(index []byte, entrySize, at int, shift int64) []byte {
	shifted := make([]byte, 0, len(index))
	for ; len(index) >= entrySize; index = index[entrySize:] {
		offset := int64(wire.Int32(index[at:])) + shift
		if offset > math.MaxInt32 {
			break
		}
		shifted = append(shifted, index[:at]...)
		shifted = wire.AppendInt32(shifted, int32(offset))
		shifted = append(shifted, index[at+4:entrySize]...)
	}
	return shifted
}
