package commitlog

import (
	"errors"
	"io"
)

// SealedFiles has all that remote storage keeps of a segment, in Kafka's formats.
type SealedFiles struct {
	Base, Next   int64 // the base offsets of the segment and of its successor
	MaxTimestamp int64 // see Sealed.NewestTimestamp
	// Log has the batches. It stays readable until Release, even if retention deletes the segment. But a
	// truncation changes it, so a copy is valid only if this broker has led from Open to the end of the copy.
	Log                    *io.SectionReader
	OffsetIndex, TimeIndex []byte
	Snapshot               []byte // the producers' state at Next
	Epochs                 []byte // all leader epochs of the log below Next
	TxnIndex               []byte // nil if the segment aborts no transaction

	file *cachedFile
}

// Release releases the segment's file. It may be called more than once.
func (f *SealedFiles) Release() {
	if f.file != nil {
		f.file.release()
		f.file = nil
	}
}

// Open returns the first local segment with records at offset from or above. It returns nil if that is the
// active one, or reaches above the last stable offset.
//
// It makes the segment durable first. Otherwise a power loss could take records that remote storage has, and
// the log would use their offsets again. Errors wrap kerr.KafkaStorageError.
func (t *Tier) Open(from int64) (*SealedFiles, error) {
	s, ok := t.candidate(from)
	if !ok {
		return nil, nil
	}
	if err := t.flusher.Sync(s.NextOffset); err != nil {
		return nil, err
	}
	f, err := t.open(s)
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, errRemoved), t.segments.dropped(s.segment):
		return nil, nil
	}
	return nil, t.status.storageError("opening a segment for its copy", err)
}

// candidate finds the segment for Open.
func (t *Tier) candidate(from int64) (s Sealed, ok bool) {
	list, stable := t.segments.list(), t.producers.lastStableOffset()
	for i := max(0, floor(list, max(from, t.offsets.start.Load()))); i+1 < len(list) && list[i+1].base <= stable; i++ {
		if s := sealedAt(t.dir, list, i); s.Size > 0 {
			return s, true
		}
	}
	return Sealed{}, false
}

func (t *Tier) open(s Sealed) (f *SealedFiles, err error) {
	f = &SealedFiles{Base: s.BaseOffset, Next: s.NextOffset, file: &s.segment.file}
	f.Epochs = formatEpochs(epochsBelow(t.metadata.history(0).epochs, f.Next))
	if f.Snapshot, err = t.snapshot(f.Next); err != nil {
		return nil, err
	}
	if f.MaxTimestamp, err = s.NewestTimestamp(); err != nil {
		return nil, err
	}
	if f.OffsetIndex, err = s.segment.offsets.bytes(); err != nil {
		return nil, err
	}
	if f.TimeIndex, err = s.segment.times.bytes(); err != nil {
		return nil, err
	}
	if f.TxnIndex, err = s.segment.txns.bytes(); err != nil {
		return nil, err
	}
	file, err := f.file.acquire()
	if err != nil {
		return nil, err
	}
	if t.segments.dropped(s.segment) { // a removed transaction index looks like an empty one
		f.Release()
		return nil, errRemoved
	}
	f.Log = io.NewSectionReader(file, 0, s.Size)
	return f, nil
}
