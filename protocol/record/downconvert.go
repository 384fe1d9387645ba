package record

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// DownConvert converts an entry of a log for old consumers, and appends it to dst. entry is a batch of format 2, or a message
// of an older format. magic is the wanted format, 0 or 1. Headers and control batches are left out, because these formats do not
// have them. Format 0 has no timestamps either. An entry that already has the wanted format, or an older one, is copied.
//
// An uncompressed batch becomes one message for each record with offset >= from. A compressed batch becomes
// one wrapper with all its records. Some versions of librdkafka rely on both of these rules.
//
// The result can be many times as large as entry, so the conversion of an uncompressed batch stops once dst has maxBytes.
// For a compressed entry, neither the decompressed records nor the messages made from them can exceed maxDecompressed bytes.
//
// Errors wrap kerr.UnsupportedCompressionType for zstd, which the old formats do not have. Other errors
// are those of Batch.Records and Message.Records.
func DownConvert(dst []byte, entry Batch, magic int8, from int64, maxBytes, maxDecompressed int) ([]byte, error) {
	if entry.Magic() < 2 {
		return downConvertMessage(dst, Message(entry), magic, from, maxDecompressed)
	}
	switch {
	case entry.IsControl():
		return dst, nil
	case entry.Codec() == Zstd:
		return dst, errZstdMessage
	}
	w := messageWriter{dst: dst, magic: magic, codec: entry.Codec(), timestamps: entry.TimestampType()}
	err := entry.open(maxDecompressed, func(payload []byte) error {
		in := walker{rest: payload, left: entry.Count()}
		var r Record
		for in.next(&r) {
			offset := entry.Offset(r)
			if w.codec == None && offset < from {
				continue
			}
			if w.codec == None && len(w.dst) >= maxBytes {
				return nil
			}
			w.add(offset, entry.Timestamp(r), r.Key, r.Value)
			if len(w.inner) > maxDecompressed { // inner collects the messages for a wrapper
				return fmt.Errorf("in message format %d: %w", magic, ErrTooLarge)
			}
		}
		if err := in.err(); err != nil {
			return err
		}
		return w.finish()
	})
	if err != nil {
		return dst, fmt.Errorf("batch at offset %d: %w", entry.BaseOffset(), err)
	}
	return w.dst, nil
}

var errZstdMessage = fmt.Errorf("zstd in a message format before 2: %w", kerr.UnsupportedCompressionType)

// downConvertMessage is DownConvert for a message of format 0 or 1. Only format 1 to format 0 needs a conversion.
func downConvertMessage(dst []byte, m Message, magic int8, from int64, maxDecompressed int) ([]byte, error) {
	switch {
	case m.Codec() == Zstd:
		return dst, errZstdMessage
	case m.Magic() <= magic:
		return append(dst, m...), nil
	}
	w := messageWriter{dst: dst, magic: magic, codec: m.Codec(), timestamps: m.TimestampType()}
	var scratch []byte
	err := m.open(&scratch, maxDecompressed, func(in *messageWalker) error {
		for {
			r, more, err := in.next()
			switch {
			case err != nil:
				return err
			case !more:
				return w.finish()
			case w.codec != None || r.Offset >= from: // a wrapper keeps all its records
				w.add(r.Offset, r.Timestamp, r.Key, r.Value)
			}
		}
	})
	if err != nil {
		return dst, fmt.Errorf("message at offset %d: %w", m.Offset(), err)
	}
	return w.dst, nil
}
