package record

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file compacts messages of the formats 0 and 1. An uncompressed message is a single record, so it stays whole or not at all.
// The argument limit bounds the decompressed size of a wrapper.

func (c *Compactor) messageOutlines(m Message, limit int, visit func(Outline) bool) error {
	err := m.open(&c.payload, limit, func(w *messageWalker) error {
		for {
			r, more, err := w.next()
			if err != nil {
				return err
			}
			if !more {
				return nil
			}
			if !visit(Outline{Offset: r.Offset, Key: r.Key, HasValue: r.Value != nil}) {
				return nil
			}
		}
	})
	if err != nil {
		return fmt.Errorf("message at offset %d: %w", m.Offset(), err)
	}
	return nil
}

// retainMessages is Retain for formats 0 and 1, which have no delete horizon.
func (c *Compactor) retainMessages(dst []byte, m Message, limit int, keep func(Outline) bool) ([]byte, Retained, error) {
	w := messageWriter{dst: dst, magic: m.Magic(), codec: m.Codec(), timestamps: m.TimestampType(), inner: c.kept[:0]}
	var kept Retained
	err := m.open(&c.payload, limit, func(in *messageWalker) (err error) {
		kept, err = filterMessages(in, &w, keep)
		return err
	})
	c.kept = w.inner[:0] // keeps the buffer, which may have grown, for the next call
	switch {
	case err != nil:
		return dst, Retained{}, fmt.Errorf("message at offset %d: %w", m.Offset(), err)
	case kept.Records == 0:
		return dst, Retained{}, nil
	case kept.Whole:
		return append(dst, m...), kept, nil
	}
	return w.dst, kept, nil
}

// filterMessages counts the records that stay. If only some stay, it lets w write a new wrapper around them.
func filterMessages(in *messageWalker, w *messageWriter, keep func(Outline) bool) (Retained, error) {
	kept := Retained{Whole: true}
	last := int64(-1)
	for {
		r, more, err := in.next()
		if err != nil {
			return Retained{}, err
		}
		if !more {
			break
		}
		if r.Offset <= last { // offsets must ascend, because a new wrapper stores them relative to the first one
			return Retained{}, fmt.Errorf("a message with offset %d comes behind one with %d: %w", r.Offset, last, kerr.InvalidRecord)
		}
		last = r.Offset
		if !keep(Outline{Offset: r.Offset, Key: r.Key, HasValue: r.Value != nil}) {
			kept.Whole = false
			continue
		}
		kept.Records++
		if w.codec != None {
			w.add(r.Offset, r.Timestamp, r.Key, r.Value)
		}
	}
	if kept.Whole {
		return kept, nil
	}
	return kept, w.finish()
}
