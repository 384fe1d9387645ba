package record

import (
	"errors"
	"fmt"
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file reads the records of a message of format 0 or 1.

// MessageRecord is one record of a message. Key and Value are nil if absent. They point into the
// message or its decompressed value.
type MessageRecord struct {
	Offset     int64
	Timestamp  int64 // ms, NoTimestamp in format 0
	Key, Value []byte

	message Message // the message that holds the record itself
}

// Records iterates over the record of a message or, for a wrapper, over the records inside. It
// decompresses a wrapper to at most maxDecompressed bytes, and does not check the checksums inside.
// The records of a wrapper are valid only in the loop's body. The body must not wait, or iterate over other
// compressed records, because only a few decompressed values can be open at a time.
//
// The iteration ends with the first error. It wraps kerr.InvalidRecord or kerr.CorruptMessage if
// the content of the wrapper is wrong, and ErrTooLarge if it exceeds the limit.
func (m Message) Records(maxDecompressed int) iter.Seq2[MessageRecord, error] {
	return func(yield func(MessageRecord, error) bool) {
		err := m.open(new([]byte), maxDecompressed, func(w *messageWalker) error {
			for {
				r, more, err := w.next()
				if err != nil {
					return err
				}
				if !more {
					return nil
				}
				if !yield(r, nil) {
					return nil
				}
			}
		})
		if err != nil {
			yield(MessageRecord{}, fmt.Errorf("message at offset %d: %w", m.Offset(), err))
		}
	}
}

// messageWalker reads the records of a message one after the other.
type messageWalker struct {
	wrapper Message // nil if the message is not a wrapper
	rest    []byte  // the messages that are not read yet
	base    int64   // added to their offsets
}

// open calls use with a walker of the message's records. The walker is valid until use returns. A wrapper is
// decompressed to at most limit bytes, into buf if the result is small. Like Kafka, open ignores a message
// that is cut off at the end of a wrapper, and refuses a wrapper without a whole message.
func (m Message) open(buf *[]byte, limit int, use func(*messageWalker) error) error {
	codec := m.payloadCodec()
	if codec == None {
		return use(&messageWalker{rest: m})
	}
	_, compressed, ok := m.content()
	switch {
	case !ok:
		return fmt.Errorf("key or value do not fit: %w", kerr.InvalidRecord)
	case compressed == nil:
		return fmt.Errorf("compressed message without a value: %w", kerr.InvalidRecord)
	case m.Codec() > LZ4: // zstd came with format 2
		return fmt.Errorf("%v in message format %d: %w", codec, m.Magic(), kerr.InvalidRecord)
	}
	return openPayload(buf, compressed, codec, limit, func(set []byte) error {
		w, err := m.inside(set)
		if err != nil {
			return err
		}
		return use(&w)
	})
}

// inside returns a walker of set, the decompressed value of the wrapper m.
func (m Message) inside(set []byte) (messageWalker, error) {
	whole, last, err := wholeMessages(set)
	if err != nil {
		return messageWalker{}, err
	}
	if last == nil {
		return messageWalker{}, fmt.Errorf("compressed message without messages inside: %w", kerr.InvalidRecord)
	}
	w := messageWalker{wrapper: m, rest: whole}
	// Inside a wrapper of format 1, offsets are relative: a wrapper with offset 102 and messages 0, 1, 2 has the records 100 to
	// 102. So a wrapper's offset must not be below that of its last message.
	//
	// Like Kafka, this checks nothing more, because producers send odd offsets: pykafka sets all of them to -1. Some versions of
	// librdkafka give every wrapper the offset 0, so that offset is always accepted.
	if m.Magic() > 0 && m.Offset() != 0 {
		if m.Offset() < last.Offset() {
			return messageWalker{}, fmt.Errorf("the last message inside has offset %d: %w", last.Offset(), kerr.InvalidRecord)
		}
		w.base = m.Offset() - last.Offset()
	}
	return w, nil
}

// wholeMessages returns set without a cut-off message at its end. last is its last whole message, or nil.
func wholeMessages(set []byte) (whole []byte, last Message, _ error) {
	rest := set
	for {
		m, after, err := nextMessage(rest)
		if errors.Is(err, ErrTruncated) {
			return set[:len(set)-len(rest)], last, nil
		}
		if err != nil {
			return nil, nil, err
		}
		last = m
		rest = after
	}
}

// next returns the next record. more is false at the end.
func (w *messageWalker) next() (r MessageRecord, more bool, err error) {
	m, rest, err := nextMessage(w.rest)
	if errors.Is(err, ErrTruncated) {
		return r, false, nil
	}
	if err != nil {
		return r, false, err
	}
	w.rest = rest
	r = MessageRecord{Offset: m.Offset() + w.base, Timestamp: m.Timestamp(), message: m}
	if w.wrapper != nil {
		if m.Codec() != None {
			return r, false, fmt.Errorf("compressed message inside of a compressed one: %w", kerr.InvalidRecord)
		}
		if m.Magic() > 0 && w.wrapper.TimestampType() == LogAppendTime {
			r.Timestamp = w.wrapper.Timestamp()
		}
	}
	var ok bool
	r.Key, r.Value, ok = m.content()
	if !ok {
		return r, false, fmt.Errorf("key or value of a message of %d bytes do not fit: %w", len(m), kerr.InvalidRecord)
	}
	return r, true, nil
}
