package commitlog

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Gaps returns the gaps of AppendGap that end after the offset from. A record.Settlement counts as a gap if it follows one directly,
// or ends the log. Gaps misses those that compaction has dropped, or that are only in tiered storage. A gap begins a leader epoch, so
// Gaps reads about one header for each epoch from that offset on. Errors are those of Reader.Read.
func (l *Log) Gaps(from int64) (gaps record.Gaps, err error) {
	epochs, end := l.Metadata.epochsAndEnd()
	from = max(from, l.StartOffset())
	candidates := []int64{from}
	for _, e := range epochs {
		if e.offset > from {
			candidates = append(candidates, e.offset)
		}
	}
	candidates = append(candidates, max(l.TrimBlanks(end), from))
	slices.Sort(candidates)
	for _, offset := range candidates {
		for offset = gaps.Skip(offset); offset < end; offset = gaps.Skip(offset) { // a large gap has several batches
			header, err := l.Reader.batchHeaderOf(offset, end)
			if err != nil {
				return nil, err
			}
			if !header.IsBlank() {
				break
			}
			gaps = gaps.Append(record.OffsetGap{From: header.BaseOffset(), To: header.LastOffset() + 1})
		}
	}
	return gaps, nil
}

// batchHeaderOf returns the header of the batch that has an offset. It is nil if the local log has no such batch of format 2.
func (rd *Reader) batchHeaderOf(offset, end int64) (record.Batch, error) {
	header, err := rd.HeaderAt(offset, end)
	if errors.Is(err, ErrRemote) || errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(header) < record.HeaderSize || header.Magic() < 2 || header.BaseOffset() > offset || header.LastOffset() < offset {
		return nil, nil
	}
	return header, nil
}
