package commitlog

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Gaps returns the gaps of AppendGap that end after the offset from. It misses those that compaction has dropped, or that are only
// in tiered storage. A gap begins a leader epoch, so Gaps reads about one header for each epoch from that offset on. Errors are those
// of Reader.Read.
func (l *Log) Gaps(from int64) (gaps record.Gaps, err error) {
	epochs, end := l.Metadata.epochsAndEnd()
	from = max(from, l.StartOffset())
	candidates := []int64{from}
	for _, e := range epochs {
		if e.offset > from {
			candidates = append(candidates, e.offset)
		}
	}
	for _, offset := range candidates {
		for offset = gaps.Skip(offset); offset < end; offset = gaps.Skip(offset) { // a large gap has several batches
			g, isGap, err := l.gapBatchAt(offset, end)
			if err != nil {
				return nil, err
			}
			if !isGap || g.From > offset { // compaction has removed the offsets in between
				break
			}
			gaps = gaps.Append(g)
		}
	}
	return gaps, nil
}

// gapBatchAt returns the offsets of the first batch that ends at offset or later, if that batch is a gap.
func (l *Log) gapBatchAt(offset, end int64) (g record.OffsetGap, isGap bool, err error) {
	header, err := l.Reader.HeaderAt(offset, end)
	if errors.Is(err, ErrRemote) || errors.Is(err, kerr.OffsetOutOfRange) {
		return g, false, nil
	}
	if err != nil {
		return g, false, err
	}
	if len(header) < record.HeaderSize || header.Magic() < 2 || !header.IsGap() || header.LastOffset() < offset {
		return g, false, nil
	}
	return record.OffsetGap{From: header.BaseOffset(), To: header.LastOffset() + 1}, true, nil
}
