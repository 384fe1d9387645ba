package record

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Each entry begins with an offset and a length, which together take LogOverhead bytes. Its "magic" byte has the format, and is at
// the same position in all formats.

// minLegacySize is the smallest valid length of a message of format 0, and so of any entry.
const minLegacySize = 14

// Next splits off the first batch of buf. Both results point into buf, and b has exactly the size
// that its length field says. Next checks only the structure, not the checksum or any other field.
// Its error texts reach producers, so they have Kafka's wording.
//
// The error is ErrTruncated if buf is empty or ends before the batch does. It wraps
// kerr.CorruptMessage if the bytes cannot be a batch. It is ErrUnsupportedMagic for a message of
// format 0 or 1. Then b has the bytes of the message, of which only BaseOffset, Size and Magic are
// valid, and rest is what follows it.
func Next(buf []byte) (b Batch, rest []byte, err error) {
	if len(buf) < LogOverhead {
		return nil, nil, ErrTruncated
	}
	length := wire.Int32(buf[posLength:])
	if length < minLegacySize {
		return nil, nil, fmt.Errorf("Record size %d is less than the minimum record overhead (%d): %w",
			length, minLegacySize, kerr.CorruptMessage)
	}
	if len(buf) <= posMagic {
		return nil, nil, ErrTruncated
	}
	size := LogOverhead + int(length)
	switch magic := int8(buf[posMagic]); magic {
	case 0, 1: // the message is returned below, together with this error
		err = ErrUnsupportedMagic
	case 2:
		if size < HeaderSize {
			return nil, nil, fmt.Errorf("batch with a length of %d: %w", length, kerr.CorruptMessage)
		}
	default:
		//lint:ignore ST1005 the text is Kafka's
		return nil, nil, fmt.Errorf("Invalid magic found in record: %d: %w", magic, kerr.CorruptMessage)
	}
	if len(buf) < size {
		return nil, nil, ErrTruncated
	}
	return Batch(buf[:size:size]), buf[size:], err
}

// NextEntry is like Next, for entries of all formats. The entry is a batch or, for formats 0 and 1,
// the bytes of a Message.
func NextEntry(buf []byte) (entry Batch, rest []byte, err error) {
	entry, rest, err = Next(buf)
	if errors.Is(err, ErrUnsupportedMagic) {
		err = nil
	}
	return entry, rest, err
}

// EntryEnd returns the offset after the last record of an entry. In a message of format 0 or 1, the field that BaseOffset reads has
// the offset of the last record, not of the first.
func EntryEnd(entry Batch) int64 {
	if entry.Magic() < 2 {
		return entry.BaseOffset() + 1
	}
	return entry.NextOffset()
}
