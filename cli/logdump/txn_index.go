package logdump

import (
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// txnIndexReader looks up transactions in a .txnindex, in the order of their markers.
type txnIndexReader struct {
	f        *fileReader // nil if the file cannot be opened
	position int64       // where the next look-up begins
}

// abortedEntrySize is the size in bytes of an entry in a .txnindex.
const abortedEntrySize = 34

func openTxnIndex(path string) *txnIndexReader {
	f, _ := openFileReader(path) // a file that cannot be opened has no entries
	return &txnIndexReader{f: f}
}

func (x *txnIndexReader) close() {
	if x != nil && x.f != nil {
		x.f.close()
	}
}

// has reports whether the index has an entry for t that covers all its records. Records below logStart, the log start
// offset, need not be covered. The search only moves forward, so the calls must come in the order of the markers.
func (x *txnIndexReader) has(t transaction, logStart int64) bool {
	for x.f != nil {
		e := x.f.read(x.position, abortedEntrySize)
		if len(e) < abortedEntrySize {
			break
		}
		if entry := commitlog.ParseAbortedTxn(e); entry.LastOffset >= t.markerOffset { // LastOffset is the offset of the entry's marker
			return entry.LastOffset == t.markerOffset && entry.ProducerID == t.producer && entry.FirstOffset <= max(t.first, logStart)
		}
		x.position += abortedEntrySize
	}
	return false
}
