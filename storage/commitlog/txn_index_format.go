package commitlog

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// AbortedTxn is a transaction that a read_committed consumer must skip.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
	LastOffset  int64 // offset of the ABORT marker
	// LastStableOffset is where the oldest transaction begins that was still open after the marker.
	// If there was none, it is LastOffset + 1.
	LastStableOffset int64
}

// An entry of a .txnindex file is an int16 version 0, and the four fields of AbortedTxn as int64.
const (
	txnEntrySize   = 34
	txnVersionSize = 2 // the fields follow the version
)

// errTxnIndex means that a transaction index is damaged. It is rebuilt from the log.
var errTxnIndex = errors.New("transaction index is corrupt")

func appendTxn(dst []byte, t AbortedTxn) []byte {
	var e [txnEntrySize]byte
	for i, v := range []int64{t.ProducerID, t.FirstOffset, t.LastOffset, t.LastStableOffset} {
		wire.PutInt64(e[txnVersionSize+8*i:], v)
	}
	return append(dst, e[:]...)
}

func parseTxn(e []byte) (AbortedTxn, error) {
	if v := wire.Int16(e); v != 0 {
		return AbortedTxn{}, fmt.Errorf("%w: version %d", errTxnIndex, v)
	}
	return ParseAbortedTxn(e), nil
}

// ParseAbortedTxn reads the fields of an entry of a .txnindex. It does not check the version.
func ParseAbortedTxn(e []byte) AbortedTxn {
	field := func(i int) int64 { return wire.Int64(e[txnVersionSize+8*i:]) }
	return AbortedTxn{ProducerID: field(0), FirstOffset: field(1), LastOffset: field(2), LastStableOffset: field(3)}
}
